import { randomInt } from 'node:crypto'
import { isFree, reservePort } from '../../node/testing/src/ports.ts'

/**
 * Reserves a client port for each node of `millrace dev` or `millrace security init`, and returns the first. The client
 * ports are `distance` apart. For each client port P, the ports P + 10,000 and P + 20,000 are also free.
 *
 * The reservations last until this process exits. All ports are below the ephemeral range, and never overlap with those
 * from `freePorts`.
 */
export async function freePort(nodes = 1, distance = 1): Promise<number> {
  const span = (nodes - 1) * distance
  for (;;) {
    const first = randomInt(10_000, 12_000 - span)
    const ports = Array.from({ length: nodes }, (_, at) => first + at * distance)
    const reserved = await Promise.all(ports.map(reservePort))
    const besides = await Promise.all(ports.flatMap((port) => [isFree(port + 10_000), isFree(port + 20_000)]))
    if (!reserved.includes(null) && !besides.includes(false)) return first
    for (const socket of reserved) socket?.close()
  }
}

/** Disables the registry and console of `millrace dev`, whose ports `freePort` does not reserve. */
export const ONLY_NODES = ['--no-registry', '--no-console'] as const
