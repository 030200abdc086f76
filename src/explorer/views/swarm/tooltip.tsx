/** Names the cell or validator under the pointer or with the focus at once, where a browser's own tooltip would wait. */
import type { ComponentChildren, JSX, Ref } from "preact";
import { useState } from "preact/hooks";

interface Tip {
  readonly text: string;
  /** The upper middle of the element, relative to the frame. */
  readonly x: number;
  readonly y: number;
  /** `x` as a share of the frame's width. Shifting the tooltip by that share of its own keeps it inside. */
  readonly share: number;
}

export function Tooltips({
  frame,
  children,
}: {
  frame: Ref<HTMLDivElement>;
  children: ComponentChildren;
}): JSX.Element {
  const [tip, setTip] = useState<Tip>();
  const hide = (): void => setTip(undefined);
  const show = ({ target, currentTarget }: Event): void => {
    const link = (target as Element).closest("a[aria-label]");
    if (link === null) return hide();
    const [inner, outer] = [link.getBoundingClientRect(), (currentTarget as Element).getBoundingClientRect()];
    const x = inner.left + inner.width / 2 - outer.left;
    setTip({ text: link.getAttribute("aria-label") ?? "", x, y: inner.top - outer.top, share: x / outer.width });
  };
  return (
    <div ref={frame} onPointerOver={show} onFocusIn={show} onPointerLeave={hide} onFocusOut={hide} onClick={hide}>
      {children}
      {tip !== undefined && (
        <bdi
          class="tip"
          aria-hidden="true"
          style={{ left: `${tip.x}px`, top: `${tip.y - 4}px`, translate: `${-100 * tip.share}% -100%` }}
        >
          {tip.text}
        </bdi>
      )}
    </div>
  );
}
