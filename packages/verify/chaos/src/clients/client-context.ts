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
  /** Returns a record's value as the history has it. Default: `decodeValue`. */
  readonly decode?: (value: Uint8Array | null) => string
  /** Connects to the cluster as a new client. The caller closes it. */
  readonly connect: () => Client
}

const RETRY_MS = 200
/** How long a client may take to stop, for example to leave its group. */
export const CLOSE = { timeoutMs: 5_000 }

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

/** Resolves once the condition holds, or after this time. */
export async function pauseUntil(condition: () => boolean, timeoutMs: number): Promise<void> {
  const deadline = performance.now() + timeoutMs
  while (!condition() && performance.now() < deadline) await sleep(100)
}

/** Resolves after this time, or at once when the clients stop. */
export async function pause({ signal }: Pick<ClientContext, 'signal'>, ms: number): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => undefined)
}
