module cert-manager-client

go 1.27.4

require github.com/cert-manager/cert-manager v1.22.0
