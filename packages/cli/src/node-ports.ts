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

function atOffset(port: number, offset: number): number {
  return port + offset <= 65_535 ? port + offset : port - offset
}
