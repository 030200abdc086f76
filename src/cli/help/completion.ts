/**
 * Completion scripts for bash, zsh and fish. A script contains all commands and options, so that a key press does not
 * have to start Node.
 */
import type { Argument, Command, Option } from "commander";

import { commandsFrom, wordsOf } from "./help.js";

/** The values that a shell can offer: paths, names of contexts, listed words, or nothing. */
type Values = "file" | "folder" | "context" | "none" | readonly string[];

/** Prints the names of the contexts (src/terminal/contexts.ts), in all three shells. Omits other files, since bash inserts words unquoted. */
const LIST_CONTEXTS = `sh -c 'ls "\${SWARMKEEP_CONTEXTS:-$HOME/.swarmkeep/contexts}" 2>/dev/null' | sed -n '/^[A-Za-z0-9][A-Za-z0-9._-]*$/s/[.]json$//p'`;

/** Names of operands and of options' values that are paths. */
const FILES = /^(file|path|module|record|disclosure|presentation|first|second)$/;
const FOLDERS = /^(folder|delivery)$/;

function valuesNamed(name: string): Values {
  return FILES.test(name) ? "file" : FOLDERS.test(name) ? "folder" : "none";
}

/** Returns undefined for an option without a value. */
function valuesOf({ flags, long, argChoices }: Option): Values | undefined {
  const name = /[<[](.*?)(?:\.{3})?[\]>]/.exec(flags)?.[1];
  if (name === undefined) return undefined;
  return argChoices ?? (long === "--context" ? "context" : valuesNamed(name));
}

function operandValues(operand: Argument): Values {
  return operand.argChoices ?? valuesNamed(operand.name());
}

/** Returns one completion type for all of a command's operands, for shells that do not track operand positions. */
function anyOperand(command: Command): Values {
  const all = command.registeredArguments.map(operandValues);
  return all.includes("file") ? "file" : (all.find((values) => values !== "none") ?? "none");
}

/** Returns the first clause of a description, short enough for a completion menu. */
function brief(text: string): string {
  return text.split(/; |\. /)[0] ?? "";
}

const pathOf = (command: Command): string => ["swarmkeep", ...wordsOf(command)].join(" ");
const summaryOf = (command: Command): string => brief(command.summary() || command.description());
const flagsOf = (options: readonly Option[]): string[] => options.map(({ long = "" }) => long);
const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

function bash(program: Command): string {
  const kind = (values: Values): string => (typeof values === "string" ? values : `=${values.join(",")}`);
  const valued = (command: Command): string[] =>
    command.options.flatMap((option) => {
      const values = valuesOf(option);
      return values === undefined ? [] : [`${option.long}${option.variadic ? "..." : ""}:${kind(values)}`];
    });
  const cases = commandsFrom(program).map((command) => {
    const own = command === program ? [] : [command];
    const fields = {
      commands: command.commands.map((one) => one.name()),
      flags: flagsOf(own.flatMap(({ options }) => options)),
      valued: own.flatMap(valued),
      operands: [kind(anyOperand(command))],
    };
    const set = Object.entries(fields).map(([name, words]) => `${name}=${quoted(words.join(" "))}`);
    return `    ${quoted(pathOf(command))}) ${set.join(" ")} ;;`;
  });
  return `# bash completion for swarmkeep; needs no other package.
_swarmkeep_describe() {
  case $1 in
${cases.join("\n")}
  esac
  flags+=${quoted(` ${flagsOf(program.options).join(" ")} --help`)}
  valued+=${quoted(` ${valued(program).join(" ")}`)}
}

_swarmkeep() {
  local current=\${COMP_WORDS[COMP_CWORD]} called=swarmkeep commands flags valued operands values='' repeats='' word one i
  _swarmkeep_describe "$called"
  for ((i = 1; i < COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    if [[ $word == -* ]]; then
      values='' repeats=''
      for one in $valued; do
        [[ $one == "$word":* ]] && values=\${one#*:}
        [[ $one == "$word"...:* ]] && values=\${one#*:} repeats=yes
      done
    elif [[ $word == = ]]; then
      continue # Bash splits --flag=value into three words.
    elif [[ -n $values ]]; then
      [[ -n $repeats ]] || values=''
    elif [[ " $commands " == *" $word "* ]]; then
      called+=" $word"
      _swarmkeep_describe "$called"
    fi
  done
  [[ $current == = ]] && current=''
  local words=''
  COMPREPLY=()
  if [[ $current == -* ]]; then
    words=$flags
  elif [[ -z $values && -n $commands ]]; then
    words=$commands
  else
    values=\${values:-$operands}
    case $values in
      file) compopt -o default 2>/dev/null ;;
      folder) compopt -o dirnames 2>/dev/null ;;
      context) words=$(${LIST_CONTEXTS}) ;;
      =*) words=\${values#=} words=\${words//,/ } ;;
    esac
  fi
  for one in $words; do
    [[ $one == "$current"* ]] && COMPREPLY+=("$one")
  done
  return 0
}

complete -F _swarmkeep swarmkeep
`;
}

function zsh(program: Command): string {
  const escaped = (text: string): string => text.replace(/[\\[\]:$`]/g, "\\$&");
  const action = (values: Values): string =>
    typeof values === "string"
      ? { file: "_files", folder: "_files -/", context: "_swarmkeep_contexts", none: " " }[values]
      : `(${values.join(" ")})`;
  const optionSpec = (option: Option): string => {
    const values = valuesOf(option);
    const text = `[${escaped(brief(option.description))}]`;
    if (values === undefined) return `${option.long}${text}`;
    return `*${option.long}=${text}:${escaped(option.flags.replace(/^\S+ /, ""))}:${action(values)}`;
  };
  const operandSpec = (operand: Argument): string =>
    `${operand.variadic ? "*" : operand.required ? "" : ":"}:${escaped(operand.name())}:${action(operandValues(operand))}`;
  const nameOf = (command: Command): string => `_${pathOf(command).replaceAll(" ", "__")}`;
  const functions = commandsFrom(program).map((command) => {
    const options = command === program ? [] : command.options.map(optionSpec);
    const specs = ["$_swarmkeep_globals", ...options.map(quoted)];
    if (command.commands.length === 0) {
      const operands = command.registeredArguments.map(operandSpec).map(quoted);
      return `${nameOf(command)}() {\n  _arguments ${[...specs, ...operands].join(" \\\n    ")}\n}`;
    }
    const described = command.commands.map((one) => quoted(`${one.name()}:${summaryOf(one)}`));
    return `${nameOf(command)}() {
  local curcontext=$curcontext state state_descr line
  local -A opt_args
  local -a subcommands=(\n    ${described.join("\n    ")}\n  )
  _arguments -C ${specs.join(" ")} '(-): :->command' '(-)*:: :->inner' && return
  case $state in
    command) _describe command subcommands ;;
    inner) (( $+functions[${nameOf(command)}__$words[1]] )) && ${nameOf(command)}__$words[1] ;;
  esac
}`;
  });
  const globals = [...program.options.map(optionSpec), "--help[explain the command]"];
  return `#compdef swarmkeep
typeset -ga _swarmkeep_globals=(\n  ${globals.map(quoted).join("\n  ")}\n)

_swarmkeep_contexts() {
  compadd "$@" -- $(${LIST_CONTEXTS})
}

${functions.join("\n\n")}

# A file in fpath is the body of the function; one that is read by \`source\` has to register it.
if [[ $funcstack[1] == _swarmkeep ]]; then _swarmkeep "$@"; else compdef _swarmkeep swarmkeep; fi
`;
}

function fish(program: Command): string {
  const text = (words: string): string => `'${words.replace(/[\\']/g, "\\$&")}'`;
  const offer = (values: Values): string =>
    typeof values === "string"
      ? {
          file: "-F",
          folder: "-f -a '(__fish_complete_directories (commandline -ct))'",
          context: "-f -a '(__swarmkeep_contexts)'",
          none: "-f",
        }[values]
      : `-f -a ${text(values.join(" "))}`;
  const lines = commandsFrom(program).flatMap((command) => {
    const at = `complete -c swarmkeep -n '__swarmkeep_at ${pathOf(command)}'`;
    const options = command.options.map((option) => {
      const values = valuesOf(option);
      const start = `${command === program ? "complete -c swarmkeep" : at} -l ${option.long?.slice(2)}`;
      return `${start}${values === undefined ? "" : ` -r ${offer(values)}`} -d ${text(brief(option.description))}`;
    });
    const operands = anyOperand(command);
    return [
      ...command.commands.map((one) => `${at} -a ${one.name()} -d ${text(summaryOf(one))}`),
      ...options,
      ...(operands === "none" ? [] : [`${at} ${offer(operands)}`]),
    ];
  });
  const valued = flagsOf(program.options.filter((option) => valuesOf(option) !== undefined));
  return `# fish completion for swarmkeep
set -g __swarmkeep_commands ${commandsFrom(program).map(pathOf).map(text).join(" ")}

function __swarmkeep_at
    set -l called swarmkeep
    set -l previous ''
    for word in (commandline -opc)[2..-1]
        if not contains -- "$previous" ${valued.join(" ")}; and contains -- "$called $word" $__swarmkeep_commands
            set called "$called $word"
        end
        set previous $word
    end
    test "$called" = "$argv"
end

function __swarmkeep_contexts
    ${LIST_CONTEXTS}
end

complete -c swarmkeep -e
complete -c swarmkeep -f
complete -c swarmkeep -l help -d 'explain the command'
${lines.join("\n")}
`;
}

/** Generators of the scripts, by shell. */
export const COMPLETIONS = { bash, zsh, fish } as const;
