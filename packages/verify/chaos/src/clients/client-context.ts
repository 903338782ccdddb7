import { setTimeout as sleep } from 'node:timers/promises'
import type { Draw } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { Recorder } from './recorder.ts'
import type { Names } from './topics.ts'

/** The context passed to each client of a chaos run. */
export interface ClientContext {
  /** The client's name in the history. */
  readonly name: string
  readonly recorder: Recorder
  readonly names: Names
  readonly draw: Draw
  /** Aborted when no new operations may start. */
  readonly signal: AbortSignal
  /** Returns a record's value as the history has it. */
  readonly decode: (value: Uint8Array | null) => string
  /** Connects to the cluster as a new client. The caller disposes of it. */
  readonly connect: () => Client
}

const RETRY_MS = 200
/** The mean time until a consumer starts over as a new client. */
const LIFETIME_MS = 60_000

/** Repeats a step until the clients stop. An error never stops a client: it backs off and retries. */
export async function untilStopped(context: ClientContext, step: () => Promise<unknown>): Promise<void> {
  const { signal, recorder, name } = context
  while (!signal.aborted)
    try {
      await step()
    } catch (error) {
      if (signal.aborted) return
      recorder.reportError(name, error)
      await pause(context, RETRY_MS)
    }
}

/**
 * Like `untilStopped`, but each step gets a new client, and a signal that ends its life. After an error, a client knows
 * neither the outcome of its transaction nor the committed offsets.
 */
export function withNewClients(
  context: ClientContext,
  step: (client: Client, ending: AbortSignal) => Promise<void>,
): Promise<void> {
  return untilStopped(context, async () => {
    await using client = context.connect()
    await step(client, AbortSignal.any([context.signal, AbortSignal.timeout(context.draw.around(LIFETIME_MS))]))
  })
}

/** Resolves once the condition holds, or after this time. */
export async function pauseUntil(condition: () => boolean, timeoutMs = Infinity): Promise<void> {
  const deadline = performance.now() + timeoutMs
  while (!condition() && performance.now() < deadline) await sleep(100)
}

/** Resolves after this time, or at once when the signal is aborted. */
export async function pause({ signal }: Pick<ClientContext, 'signal'>, ms: number): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => undefined)
}
