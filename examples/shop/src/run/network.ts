// Helpers to find free ports and to wait for servers to start.
import { randomInt } from 'node:crypto'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Program } from './program.ts'

const START_TIMEOUT_MS = 180_000

/**
 * Finds a port P such that port P + offset is free for every offset. All these ports are below the ephemeral port
 * range.
 */
export async function freePort(offsets: readonly number[] = [0]): Promise<number> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const port = randomInt(10_000, 32_000 - Math.max(...offsets))
    const free = await Promise.all(offsets.map((offset) => isFree(port + offset)))
    if (free.every(Boolean)) return port
  }
  throw new Error('No free port was found on 127.0.0.1.')
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().on('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

/**
 * Retries `probe` until it resolves. If the program exits or three minutes pass, rejects with the program's last
 * output.
 */
export async function untilReady(name: string, program: Program, probe: () => Promise<unknown>): Promise<void> {
  const deadline = Date.now() + START_TIMEOUT_MS
  for (;;) {
    try {
      await probe()
      return
    } catch (error) {
      if (!program.isRunning || Date.now() > deadline)
        throw new Error(`${name} did not start: ${(error as Error).message}\n${program.output.slice(-2000)}`, {
          cause: error,
        })
    }
    await sleep(250)
  }
}
