import { requestWorker } from './worker-request.ts'
import { type ConnectorState, asObject } from './connector-state.ts'
import type { WorkerAddress } from './worker-addresses.ts'

const VALID_MS = 60_000
const CONCURRENCY = 8
/** Limits how many sources are queried for their active topics. The rest show only their configured topics. */
const MAX_SOURCES = 300

/**
 * Caches the topics that source connectors write to. Workers track these topics at run time, but reading them takes one
 * request per connector.
 */
export class SourceTopics {
  private readonly known = new Map<string, { readonly topics: readonly string[]; readonly untilMs: number }>()

  /** Returns the connectors with each source's active topics filled in. */
  async complete(address: WorkerAddress, connectors: readonly ConnectorState[]): Promise<readonly ConnectorState[]> {
    const sources = connectors.filter(({ kind }) => kind === 'source').slice(0, MAX_SOURCES)
    const open = sources.filter(
      ({ name }) => (this.known.get(cacheKey(address, name))?.untilMs ?? 0) < performance.now(),
    )
    const next = open.values()
    await Promise.all(
      Array.from({ length: CONCURRENCY }, async () => {
        for (const { name } of next) await this.read(address, name)
      }),
    )
    return connectors.map((connector) => {
      const written = this.known.get(cacheKey(address, connector.name))?.topics ?? []
      return connector.kind === 'source'
        ? { ...connector, topics: [...new Set([...connector.topics, ...written])] }
        : connector
    })
  }

  /** Reads a source's active topics. If `topic.tracking.enable` is off, only its configured topics are shown. */
  private async read(address: WorkerAddress, name: string): Promise<void> {
    const answer = await requestWorker(address, { path: `/connectors/${encodeURIComponent(name)}/topics` }).catch(
      () => null,
    )
    const { topics } = asObject(asObject(answer)[name])
    const written = Array.isArray(topics) ? topics.filter((topic) => typeof topic === 'string') : []
    this.known.set(cacheKey(address, name), { topics: written, untilMs: performance.now() + VALID_MS })
  }
}

function cacheKey({ url }: WorkerAddress, name: string): string {
  return `${url.origin} ${name}`
}
