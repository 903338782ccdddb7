import type { Logger } from '@millrace/base'
import type { Properties } from '../connector.ts'
import { pause } from '../pause.ts'
import { sinkSubscription } from './sink-run.ts'
import type { TaskResources } from './task-context.ts'

export const VISIT_INTERVAL_MS = 3_600_000
const JOIN_TIMEOUT_MS = 60_000

export interface PausedSinkDeps {
  readonly connector: string
  readonly log: Logger
  readonly resources: TaskResources
}

/**
 * Keeps the offsets of a paused sink from expiring, until the signal is aborted. Its group is empty, so that operators
 * can reset the offsets. Apache Kafka counts their retention from the departure of the last member, whatever is
 * committed later, so a member has to join from time to time. Does nothing for a source. Never rejects.
 */
export async function keepSinkOffsets(deps: PausedSinkDeps, stored: Properties, signal: AbortSignal): Promise<void> {
  for (;;) {
    await pause(VISIT_INTERVAL_MS, { signal, ref: false })
    if (signal.aborted) return
    await visitGroup(deps, stored, signal).catch((error: unknown) =>
      deps.log.warn({ error }, 'cannot renew the offsets of the paused connector, which expire if this error lasts'),
    )
  }
}

async function visitGroup(deps: PausedSinkDeps, stored: Properties, signal: AbortSignal): Promise<void> {
  const { providers, plugins, connections, config } = deps.resources
  const properties = await providers.resolve(stored)
  const connector = await plugins.find(properties['connector.class'] ?? '')
  if (connector?.kind !== 'sink') return
  await using connection = await connections.open(connector, properties)
  const consumer = connection.clients.consumer.consumer({
    ...sinkSubscription(deps.connector, properties, config),
    commit: 'manual',
    commitStart: false,
    signal,
    onMembership: (): void => void consumer.close(),
  })
  await consumer.run({ signal: AbortSignal.timeout(JOIN_TIMEOUT_MS) }, () => undefined)
}
