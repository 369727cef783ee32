// Package deploy tests the files in ops/compose and ops/kubernetes without a container engine. It validates them, and
// runs their command lines, environment and probes as processes on loopback addresses.
//
// It has only tests, which `make deploy-test` runs. It is a separate module because it links the Kubernetes API types.
package deploy
