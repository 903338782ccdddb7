const PEER_OFFSET = 10_000
const HTTP_OFFSET = 20_000
const SPARE_OFFSET = 30_000

/** The port for connections between nodes, at a fixed distance from the one for clients, on which clients rely. */
export function peerPort(port: number): number {
  return atOffset(port, PEER_OFFSET)
}

/** The same for the port of the HTTP endpoint. */
export function httpPort(port: number): number {
  return atOffset(port, HTTP_OFFSET)
}

/** The same for a listener for clients that `millrace dev` adds by itself. */
export function sparePort(port: number): number {
  return atOffset(port, SPARE_OFFSET)
}

/** Returns the ports of the registry and the console of a local node. They leave room for 99 consecutive nodes. */
export function servicePorts(port: number): { readonly registry: number; readonly console: number } {
  return { registry: atOffset(port, 100), console: atOffset(port, 200) }
}

function atOffset(port: number, offset: number): number {
  return port + offset <= 65_535 ? port + offset : port - offset
}
