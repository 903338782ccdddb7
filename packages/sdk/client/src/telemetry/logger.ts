import type { argument } from '@millrace/base'
import { describeThrown } from '../thrown.ts'
import type { ClientWorld } from '../world.ts'

type Fields = Readonly<Record<string, unknown>>

/** The logger that a client writes to. Both a pino logger and `console` are compatible. */
export interface ClientLogger {
  /** Receives details, such as opened connections and failed requests. */
  debug(fields: Fields, message: string): void
  /** Receives normal events, such as lost connections and changed assignments. */
  info(fields: Fields, message: string): void
  /** Receives failed commits, dead letters and the client's warnings. */
  warn(fields: Fields, message: string): void
  /** Receives permanent failures, such as records that were not acknowledged. */
  error(fields: Fields, message: string): void
}

const LEVELS = ['debug', 'info', 'warn', 'error'] as const

export const LOGGER: argument.Validator = {
  expected: 'an object with the methods debug, info, warn and error, such as a pino logger or console',
  fits: (value) => LEVELS.every((level) => typeof (value as Partial<ClientLogger> | null)?.[level] === 'function'),
}

/** Writes an entry. Never throws. */
export type Log = (level: keyof ClientLogger, message: string, fields: Fields) => void

/**
 * Wraps the application's logger so that logging never throws. The client logs in the middle of state changes, which an
 * exception would leave half done.
 */
export function createLog(logger: ClientLogger, world: Pick<ClientWorld, 'warn'>, clientId: string): Log {
  let hasFailed = false
  return (level, message, { error = null, ...fields }) => {
    // Copy the error's message, which JSON loggers omit because it is not enumerable.
    const reason = error === null ? {} : { reason: describeThrown(error).message }
    try {
      logger[level]({ clientId, ...fields, ...reason }, message)
    } catch (thrown) {
      const problem = `the logger threw an error, so entries such as "${message}" are lost: ${describeThrown(thrown).message}`
      if (!hasFailed) world.warn('MILLRACE_LOGGER_FAILED', problem)
      hasFailed = true
    }
  }
}

/** Wraps a `ClientWorld` so that its warnings go to the log. */
export function withLoggedWarnings(world: ClientWorld, log: Log): Required<ClientWorld> {
  return {
    principal: world.principal,
    process: world.process ?? world,
    now: world.now.bind(world),
    wallMs: world.wallMs.bind(world),
    random: world.random.bind(world),
    uuid: world.uuid.bind(world),
    after: world.after.bind(world),
    every: world.every.bind(world),
    afterReading: world.afterReading.bind(world),
    compress: world.compress.bind(world),
    connect: world.connect.bind(world),
    warn: (code, message) => log('warn', message, { code }),
  }
}
