import type { Client } from '@millrace/client'
import { objectOf } from './connector-state.ts'

const VALID_MS = 60_000
const READ_MS = 3_000
const AT_ONCE = 8
const MAX_APPLICATIONS = 500

/** The topics of a streams application, without its internal topics. */
export interface ApplicationTopics {
  readonly reads: readonly string[]
  readonly writes: readonly string[]
}

/** The topic in which an application of `@millrace/streams` stores its topology. */
export function topologyTopicOf(application: string): string {
  return `${application}-topology`
}

/** Knows which topics stream applications read and write. Applications of other libraries do not store it. */
export class Topologies {
  private readonly client: Client
  private readonly known = new Map<string, { readonly topics: ApplicationTopics | null; readonly untilMs: number }>()

  constructor(client: Client) {
    this.client = client
  }

  /** Those of these applications that are known. Each is read again after a minute. */
  async of(applications: readonly string[]): Promise<ReadonlyMap<string, ApplicationTopics>> {
    const wanted = applications.slice(0, MAX_APPLICATIONS)
    const next = wanted.filter((name) => (this.known.get(name)?.untilMs ?? 0) < performance.now()).values()
    await Promise.all(
      Array.from({ length: AT_ONCE }, async () => {
        for (const name of next) {
          const topics = await this.read(name).catch(() => this.known.get(name)?.topics ?? null)
          this.known.set(name, { topics, untilMs: performance.now() + VALID_MS })
        }
      }),
    )
    return new Map(
      wanted.flatMap((name) => {
        const topics = this.known.get(name)?.topics ?? null
        return topics === null ? [] : [[name, topics] as const]
      }),
    )
  }

  /** The last record has the present topology. */
  private async read(application: string): Promise<ApplicationTopics | null> {
    const topic = topologyTopicOf(application)
    const signal = AbortSignal.timeout(READ_MS)
    const [end] = await this.client.admin.partitionOffsets([{ topic, partition: 0 }], 'latest', { signal })
    if (end === null || end === undefined || end === 0) return null
    const assign = [{ topic, partition: 0, from: { offset: end - 1 } }]
    let found: ApplicationTopics | null = null
    for await (const { value } of this.client.consumer({ assign, until: 'end', signal }))
      if (value !== null) found = topicsIn(JSON.parse(Buffer.from(value).toString()))
    return found
  }
}

/** Reads the description of a topology. */
export function topicsIn(description: unknown): ApplicationTopics {
  const { parts, globalTables, internalTopics } = objectOf(description)
  const internal = new Set(listOf(internalTopics).map((one) => objectOf(one)['name']))
  const nodes = listOf(parts).flatMap((part) => listOf(objectOf(part)['nodes']).map(objectOf))
  const topicsOf = (wanted: string): readonly string[] =>
    nodes.flatMap(({ type, topic }) =>
      type === wanted && typeof topic === 'string' && !internal.has(topic) ? [topic] : [],
    )
  const tables = listOf(globalTables).filter((topic) => typeof topic === 'string')
  return { reads: [...new Set([...topicsOf('read'), ...tables])], writes: [...new Set(topicsOf('write'))] }
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}
