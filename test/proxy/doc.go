// Package proxy tests the configurations in ops/nginx and ops/haproxy with the real proxies, in front of a real pair.
// It has only tests. They run if AOF_PROXIES is set, as `.ci/run proxies` does.
package proxy
