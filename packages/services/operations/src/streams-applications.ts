import { errorMessage, toChunks } from '@millrace/base'
import type { Client } from '@millrace/client'

/** The suffix of the topic in which a streams application stores its topology. */
export const TOPOLOGY = '-topology'
const READ_MS = 3_000
const CONCURRENCY = 8

/** Returns the stored topology of an application of `@millrace/streams`, or null if its topic is empty. */
export async function readTopology(client: Client, application: string): Promise<Uint8Array | null> {
  const topic = `${application}${TOPOLOGY}`
  const signal = AbortSignal.timeout(READ_MS)
  const [end] = await client.admin.partitionOffsets([{ topic, partition: 0 }], 'latest', { signal })
  if (end === null || end === undefined || end === 0) return null
  const assign = [{ topic, partition: 0, from: { offset: end - 1 } }]
  let found: Uint8Array | null = null
  for await (const { value } of client.consumer({ assign, until: 'end', signal })) found = value ?? found
  signal.throwIfAborted()
  return found
}

/** What added partitions mean for one application. */
export interface ApplicationEffect {
  /** A sentence without its period. */
  readonly message: string
  /** Whether the application is known to continue by itself. */
  readonly continues: boolean
}

/** An application's topology, or why it is unknown. `application` is null if the topics could not be listed. */
type Stored = { readonly record: Uint8Array | null } | { readonly application: string | null; readonly error: unknown }

/** The streams applications whose topology topics a user can see. It reads their topologies once. */
export class StreamsApplications {
  readonly #client: Client
  #stored: Promise<readonly Stored[]> | undefined

  constructor(client: Client) {
    this.#client = client
  }

  /** Names each application that keeps state by the partitions of this topic, and those that cannot be checked. */
  async affectedByAddedPartitions(topic: string): Promise<readonly ApplicationEffect[]> {
    const stored = await (this.#stored ??= this.#readAll().catch((error: unknown) => [{ application: null, error }]))
    const effects = await knownEffects(stored, topic)
    const unread = stored.filter((one) => 'error' in one)
    if (unread[0] === undefined) return effects
    const names = unread.flatMap(({ application }) => application ?? []).join(', ')
    const reason = errorMessage(unread[0].error).replace(/\.$/, '')
    const message = `the effect on streams applications${names && ` (${names})`} is unknown: ${reason}`
    return [...effects, { continues: false, message }]
  }

  async #readAll(): Promise<readonly Stored[]> {
    const applications = (await this.#client.admin.listTopics())
      .filter(({ name, partitions }) => name.endsWith(TOPOLOGY) && partitions.length === 1)
      .map(({ name }) => name.slice(0, -TOPOLOGY.length))
    const read = (application: string): Promise<Stored> =>
      readTopology(this.#client, application).then(
        (record) => ({ record }),
        (error: unknown) => ({ application, error }),
      )
    const stored: Stored[] = []
    for (const chunk of toChunks(applications.toSorted(), CONCURRENCY))
      stored.push(...(await Promise.all(chunk.map(read))))
    return stored
  }
}

async function knownEffects(stored: readonly Stored[], topic: string): Promise<readonly ApplicationEffect[]> {
  const records = stored.flatMap((one) => ('record' in one ? (one.record ?? []) : []))
  if (records.length === 0) return []
  const { effectOfAddedPartitions } = await import('@millrace/streams')
  return records
    .flatMap((record) => effectOfAddedPartitions(record, topic) ?? [])
    .map(({ application, obstacle }) => {
      const effect =
        obstacle === null
          ? 'continues with its state, and each of its tasks reads all partitions'
          : `will stop. ${obstacle.replace(/\.$/, '')}`
      return { continues: obstacle === null, message: `the streams application ${application} ${effect}` }
    })
}
