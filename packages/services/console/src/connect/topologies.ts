import { AuthorizationError, type Client, findAuthorizationError } from '@millrace/client'
import { readTopology } from '@millrace/operations'
import { asObject } from './connector-state.ts'

const VALID_MS = 60_000
/** How long a denial is cached, so that a newly granted ACL takes effect soon. */
const DENIED_MS = 10_000
const CONCURRENCY = 8
const MAX_APPLICATIONS = 500

/** The topics of a streams application, without its internal topics. */
export interface ApplicationTopics {
  readonly reads: readonly string[]
  readonly writes: readonly string[]
}

/** The topic in which an application of `@millrace/streams` stores its topology. */
export function topologyTopic(application: string): string {
  return `${application}-topology`
}

export interface KnownTopologies {
  readonly topics: ReadonlyMap<string, ApplicationTopics>
  /** The error for each application whose topology the user may not read. */
  readonly denied: ReadonlyMap<string, Error>
}

interface Entry {
  readonly topics: ApplicationTopics | null
  readonly denial: Error | null
  readonly untilMs: number
}

/**
 * Caches, per user, which topics each streams application reads and writes. Applications built with other libraries
 * store no topology.
 */
export class Topologies {
  private readonly byClient = new WeakMap<Client, Map<string, Entry>>()

  /** Reads the topologies of these applications with the client of a user. Each is read again after a minute. */
  async of(client: Client, applications: readonly string[]): Promise<KnownTopologies> {
    const known = this.byClient.get(client) ?? new Map<string, Entry>()
    this.byClient.set(client, known)
    const wanted = applications.slice(0, MAX_APPLICATIONS)
    const next = wanted.filter((name) => (known.get(name)?.untilMs ?? 0) < performance.now()).values()
    await Promise.all(
      Array.from({ length: CONCURRENCY }, async () => {
        for (const name of next) known.set(name, await this.refresh(client, name, known.get(name)))
      }),
    )
    const [topics, denied] = [new Map<string, ApplicationTopics>(), new Map<string, Error>()]
    for (const name of wanted) {
      const entry = known.get(name)
      if (entry?.topics) topics.set(name, entry.topics)
      if (entry?.denial) denied.set(name, entry.denial)
    }
    return { topics, denied }
  }

  private async refresh(client: Client, application: string, before: Entry | undefined): Promise<Entry> {
    try {
      return { topics: await this.read(client, application), denial: null, untilMs: performance.now() + VALID_MS }
    } catch (error) {
      const denial = findAuthorizationError(error)
      if (denial instanceof AuthorizationError)
        return { topics: null, denial: denial.needing('read'), untilMs: performance.now() + DENIED_MS }
      return { topics: before?.topics ?? null, denial: null, untilMs: performance.now() + VALID_MS }
    }
  }

  private async read(client: Client, application: string): Promise<ApplicationTopics | null> {
    const record = await readTopology(client, application)
    return record === null ? null : parseTopics(JSON.parse(Buffer.from(record).toString()))
  }
}

/** Extracts the input and output topics from a topology description. */
export function parseTopics(description: unknown): ApplicationTopics {
  const { parts, globalTables, internalTopics } = asObject(description)
  const internal = new Set(asArray(internalTopics).map((internalTopic) => asObject(internalTopic)['name']))
  const nodes = asArray(parts).flatMap((part) => asArray(asObject(part)['nodes']).map(asObject))
  const topicsOf = (wanted: string): readonly string[] =>
    nodes.flatMap(({ type, topic }) =>
      type === wanted && typeof topic === 'string' && !internal.has(topic) ? [topic] : [],
    )
  const tables = asArray(globalTables).filter((topic) => typeof topic === 'string')
  return { reads: [...new Set([...topicsOf('read'), ...tables])], writes: [...new Set(topicsOf('write'))] }
}

function asArray(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}
