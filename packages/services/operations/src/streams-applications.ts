import { errorMessage, toChunks } from '@millrace/base'
import type { Client } from '@millrace/client'

const TOPOLOGY = '-topology'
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

type Stored = { readonly application: string } & ({ readonly record: Uint8Array | null } | { readonly error: unknown })

/** The streams applications whose topology topics a user can see. It reads their topologies once. */
export class StreamsApplications {
  readonly #client: Client
  #stored: Promise<readonly Stored[]> | undefined

  constructor(client: Client) {
    this.#client = client
  }

  /** Names each application that keeps state by the partitions of this topic, or may do so. */
  async affectedByAddedPartitions(topic: string): Promise<readonly ApplicationEffect[]> {
    const stored = await (this.#stored ??= this.#readAll())
    if (stored.length === 0) return []
    const { effectOfAddedPartitions } = await import('@millrace/streams')
    return stored.flatMap((one) => {
      const name = `the streams application ${one.application}`
      if ('error' in one)
        return { continues: false, message: `${name} may be affected, but its topology cannot be read: ${reason(one)}` }
      const effect = one.record === null ? null : effectOfAddedPartitions(one.record, topic)
      if (effect === null) return []
      if (effect.obstacle === null)
        return {
          continues: true,
          message: `${name} continues with its state, and each of its tasks reads all partitions`,
        }
      return { continues: false, message: `${name} will stop. ${effect.obstacle.replace(/\.$/, '')}` }
    })
  }

  async #readAll(): Promise<readonly Stored[]> {
    const applications = (await this.#client.admin.listTopics())
      .filter(({ name, partitions }) => name.endsWith(TOPOLOGY) && partitions.length === 1)
      .map(({ name }) => name.slice(0, -TOPOLOGY.length))
    const read = (application: string): Promise<Stored> =>
      readTopology(this.#client, application).then(
        (record) => ({ application, record }),
        (error: unknown) => ({ application, error }),
      )
    const stored: Stored[] = []
    for (const chunk of toChunks(applications.toSorted(), CONCURRENCY))
      stored.push(...(await Promise.all(chunk.map(read))))
    return stored
  }
}

function reason({ error }: { readonly error: unknown }): string {
  return errorMessage(error).replace(/\.$/, '')
}
