import type { Clock, Logger, Peers, Timers, World } from '@millrace/base'
import { memoryWorld } from '@millrace/runtime'

/** A logger that passes warnings and errors to `warned`. */
export function createLogger(warned: (event: string) => void): Logger {
  const warn = (_: unknown, event: string): void => warned(event)
  const log: Logger = { debug: () => {}, info: () => {}, warn, error: warn, child: () => log }
  return log
}

/** Creates the `World` (clock, timers and I/O) of a simulated process. `name` seeds its random numbers. */
export function createWorld(
  name: string,
  process: Clock & Timers,
  overrides: Partial<World> & { peers?: Peers },
): World {
  const fatal = (code: string, cause: unknown): never => {
    throw new Error(`${name} stopped because of an error: ${code}`, { cause })
  }
  return { ...memoryWorld({ name, clock: process, log: createLogger(() => {}) }), timers: process, fatal, ...overrides }
}
