import { isRetryTopic, scheduleTarget, scheduleTopic, toChunks } from '@millrace/base'
import type { Client, TopicMetadata } from '@millrace/client'
import { readRetryCause, type WaitingRetries } from '@millrace/client/internal'
import type { RefreshContext } from './refresh-context.ts'
import type { NodeEndpoints } from './traffic-reader.ts'

const MESSAGES_MS = 3_000
const CONCURRENCY = 8
const FETCH_BYTES = 1_024
const WHAT = 'Waiting retries'

/**
 * Returns the leader of each retry topic's schedule topic, keyed by retry topic. Retry topics without a schedule topic
 * are omitted.
 */
export function retrySchedules(topics: readonly TopicMetadata[]): ReadonlyMap<string, number> {
  const leaders = new Map<string, number>()
  for (const { name, partitions } of topics) {
    const target = scheduleTarget(name)
    if (target !== null && isRetryTopic(target)) leaders.set(target, partitions[0]?.leader ?? -1)
  }
  return leaders
}

/** Fetches the waiting retries from the leaders of the schedule topics, keyed by retry topic. */
export async function readRetries(
  { client, gaps }: RefreshContext,
  topics: readonly TopicMetadata[],
  nodes: NodeEndpoints | null,
): Promise<ReadonlyMap<string, WaitingRetries>> {
  const schedules = retrySchedules(topics)
  const responses = await Promise.allSettled(
    Array.from(new Set(schedules.values()), async (id) =>
      nodes === null || id < 0 ? [] : (JSON.parse(await nodes.get(id, '/retries')) as NodeRetries).retries,
    ),
  )
  const reported = responses.flatMap((response) => (response.status === 'fulfilled' ? response.value : []))
  const why = 'Not all leaders of their schedules report them, as on Apache Kafka. The page of a group has its own.'
  gaps.set(WHAT, reported.length < schedules.size ? why : null)
  const outages = await withErrorMessages(
    client,
    reported.filter(({ isOutage }) => isOutage),
  )
  return new Map([...reported, ...outages].map((retries) => [retries.topic, retries]))
}

/** The response of a node's HTTP endpoint at `/retries`. */
export interface NodeRetries {
  readonly retries: readonly WaitingRetries[]
}

/**
 * Fills in each group's last error message by reading its retry topic, because the nodes do not report error messages.
 * A message stays null if the read is denied or takes over three seconds.
 */
export async function withErrorMessages(
  client: Client,
  all: readonly WaitingRetries[],
): Promise<readonly WaitingRetries[]> {
  const signal = AbortSignal.timeout(MESSAGES_MS)
  const found: WaitingRetries[] = []
  for (const chunk of toChunks(all, CONCURRENCY))
    found.push(
      ...(await Promise.all(chunk.map((retries) => withMessage(client, retries, signal).catch(() => retries)))),
    )
  return found
}

async function withMessage(client: Client, retries: WaitingRetries, signal: AbortSignal): Promise<WaitingRetries> {
  const { topic, last } = retries
  if (last === null || last.message !== null || signal.aborted) return retries
  const assign = [{ topic: scheduleTopic(topic), partition: 0, from: { offset: last.offset }, to: last.offset + 1 }]
  for await (const { headers } of client.consumer({ assign, until: 'end', maxPartitionBytes: FETCH_BYTES, signal }))
    return { ...retries, last: { ...last, message: readRetryCause(headers).message } }
  return retries
}
