import { setTimeout as sleep } from 'node:timers/promises'
import { type Address, isRetriable, type Logger, MillraceError, parseAddress } from '@millrace/base'
import type { Client } from '@millrace/client'
import { UsageError } from '../failure.ts'

/** How often to repeat the log message that the cluster is unreachable. */
const REMINDER_MS = 60_000
const RETRY_MS = 500

/**
 * Parses `--listener`, which is `host:port` or a local port. `fallback` is shown as an example in the error message.
 */
export function parseListener(text: string, fallback: string): Address {
  const address = parseAddress(/^\d+$/.test(text) ? `127.0.0.1:${text}` : text)
  if (address === null)
    throw new UsageError(`--listener: "${text}" is not host:port.`, `Use the form --listener ${fallback}.`)
  return address.host === '' ? { ...address, host: '0.0.0.0' } : address
}

/** Adds a hint about `--listener` to a PORT_TAKEN error. */
export function withListenerOption(error: unknown): unknown {
  if (!(error instanceof MillraceError) || error.code !== 'PORT_TAKEN') return error
  const fix = 'Stop the other process, or choose another port: --listener HOST:PORT'
  return new MillraceError(error.code, error.message, { cause: error, fix })
}

/**
 * Waits for the cluster to come up, since it is often started together with this service. Rejects if authentication
 * fails.
 */
export async function waitForClusterId(client: Client, log: Logger): Promise<string> {
  let loggedAt = -Infinity
  for (;;)
    try {
      return (await client.admin.describeCluster()).clusterId
    } catch (error) {
      if (!isRetriable(error)) throw error
      if (performance.now() - loggedAt > REMINDER_MS) {
        log.warn({ error: (error as Error).message }, 'the cluster cannot be reached yet, retrying')
        loggedAt = performance.now()
      }
      await sleep(RETRY_MS)
    }
}
