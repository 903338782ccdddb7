const PEER_OFFSET = 10_000
const HTTP_OFFSET = 20_000
const SPARE_OFFSET = 30_000

/** Returns the inter-node port, at a fixed offset from the client port. Other programs rely on this offset. */
export function peerPort(port: number): number {
  return atOffset(port, PEER_OFFSET)
}

/** Returns the HTTP port, at a fixed offset from the client port. */
export function httpPort(port: number): number {
  return atOffset(port, HTTP_OFFSET)
}

/** Returns the port of the extra client listener that `millrace dev` adds automatically. */
export function sparePort(port: number): number {
  return atOffset(port, SPARE_OFFSET)
}

/**
 * Returns the registry and console ports of a local node, at offsets of 100 and 200 from its client port. That leaves
 * room for 99 nodes with consecutive client ports.
 */
export function servicePorts(port: number): { readonly registry: number; readonly console: number } {
  return { registry: atOffset(port, 100), console: atOffset(port, 200) }
}

function atOffset(port: number, offset: number): number {
  return port + offset <= 65_535 ? port + offset : port - offset
}
