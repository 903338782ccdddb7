import { randomInt } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { createServer } from 'node:net'

/**
 * The start of the port range for test clusters. The range is below the ephemeral ports (32768 and up), so an outgoing
 * connection cannot take a restarting node's port. It does not extend to 32768, because other test servers need such
 * ports too.
 */
const FIRST_PORT = 12_000
const LAST_PORT = 20_000

/**
 * Returns distinct free ports. They stay reserved against other tests until this process exits, so that a server can
 * restart on its port.
 */
export async function freePorts(count: number): Promise<readonly number[]> {
  return (await reservePorts(count)).ports
}

/** Ports that no other test cluster on this machine can take until `release`, even while no node listens on them. */
export interface ReservedPorts {
  readonly ports: readonly number[]
  release(): void
}

/** Reserves free TCP ports. */
export async function reservePorts(count: number): Promise<ReservedPorts> {
  const reserved = new Map<number, Socket>()
  while (reserved.size < count) {
    const port = randomInt(FIRST_PORT, LAST_PORT)
    const socket = await reservePort(port)
    if (socket !== null) reserved.set(port, socket)
  }
  return {
    ports: [...reserved.keys()],
    release: () => {
      for (const socket of reserved.values()) socket.close()
      reserved.clear()
    },
  }
}

/**
 * Reserves a TCP port, or returns null if the port is in use or already reserved. A UDP socket with the same port
 * number serves as the lock. That socket does not interfere with TCP, can be bound by only one process, and is released
 * when the process dies.
 */
export async function reservePort(port: number): Promise<Socket | null> {
  const socket = await tryBind(port)
  if (socket === null || (await isFree(port))) return socket
  socket.close()
  return null
}

/** Binds the UDP socket that reserves a port. Returns null if the port is already reserved. */
function tryBind(port: number): Promise<Socket | null> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4')
    socket.once('error', () => {
      socket.close()
      resolve(null)
    })
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => {
      socket.unref()
      resolve(socket)
    })
  })
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => server.close(() => resolve(true)))
  })
}
