import type { Logger } from '@millrace/base'
import type { Properties } from '../connector.ts'
import { pause } from '../pause.ts'
import { sinkSubscription } from './sink-run.ts'
import type { TaskResources, WorkerServices } from './task-context.ts'

export const VISIT_INTERVAL_MS = 3_600_000
const VISITS_PER_RETENTION = 3
const JOIN_TIMEOUT_MS = 60_000

export interface PausedSinkDeps {
  readonly connector: string
  readonly log: Logger
  readonly resources: WorkerServices & Pick<TaskResources, 'client'>
}

/**
 * Keeps the offsets of a paused, stopped or failing sink from expiring, until the signal is aborted. Does nothing for a
 * source, and never rejects.
 *
 * A paused sink leaves its consumer group, so that operators can reset its offsets. Apache Kafka expires offsets once
 * the group has been empty for the retention time, even if they were committed again since. So this function
 * periodically joins the group, which restarts that time.
 */
export async function keepSinkOffsets(deps: PausedSinkDeps, stored: Properties, signal: AbortSignal): Promise<void> {
  const intervalMs = await visitIntervalMs(deps, signal).catch(() => VISIT_INTERVAL_MS)
  for (;;) {
    await pause(intervalMs, { signal, ref: false })
    if (signal.aborted) return
    await visitGroup(deps, stored, signal).catch((error: unknown) =>
      deps.log.warn({ error }, 'cannot renew the offsets of the connector, which expire if this error lasts'),
    )
  }
}

/**
 * Returns how often to join the group, based on the brokers' offset retention. Rejects if the worker may not describe
 * the broker configs.
 */
async function visitIntervalMs({ resources }: PausedSinkDeps, signal: AbortSignal): Promise<number> {
  const { admin } = resources.client
  const { brokers } = await admin.describeCluster({ signal })
  const settings = await admin.brokerConfigs(brokers[0]?.id ?? 0, { signal })
  const minutes = Number(settings.find(({ name }) => name === 'offsets.retention.minutes')?.value)
  return minutes > 0 ? Math.min(VISIT_INTERVAL_MS, (minutes * 60_000) / VISITS_PER_RETENTION) : VISIT_INTERVAL_MS
}

async function visitGroup(deps: PausedSinkDeps, stored: Properties, signal: AbortSignal): Promise<void> {
  const { effectiveConfig, plugins, connections, config } = deps.resources
  const properties = await effectiveConfig(stored)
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
