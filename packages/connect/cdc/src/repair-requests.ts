import { randomUUID } from 'node:crypto'
import type { RequestedTable, SourceContext, SourcePosition, SourceRemoval } from '@millrace/connect'
import type { EventConfig } from './config.ts'

/** The field with the ID of a request in its source partition. */
const REQUEST = 'repair_request'

/** Returns the offset with which `millrace connector verify --repair` reaches a task on any worker. */
export function repairRequest(config: EventConfig, tables: readonly RequestedTable[]): SourcePosition {
  const sourcePartition = { server: config['topic.prefix'], [REQUEST]: randomUUID() }
  return { sourcePartition, sourceOffset: { tables: JSON.stringify(tables) } }
}

interface Request {
  position: SourcePosition
  /** The tables for which no repair has ended that began after the request, with the keys that differ. */
  readonly open: Map<string, RequestedTable['keyHashes']>
}

/** The requests for repairs that a task has found among its offsets. */
export class RepairRequests {
  private readonly context: Pick<SourceContext<EventConfig>, 'config' | 'offsets'>
  private readonly requests = new Map<unknown, Request>()
  /** The IDs of the requests that are done, while the removal of their offsets is not committed yet. */
  private done: ReadonlySet<unknown> = new Set()

  constructor(context: RepairRequests['context']) {
    this.context = context
  }

  /** Looks for new requests, and returns the tables that wait for their repair. */
  async openTables(): Promise<readonly string[]> {
    const server = this.context.config['topic.prefix']
    const stored = (await this.context.offsets()).filter(
      ({ sourcePartition: own }) => REQUEST in own && own['server'] === server,
    )
    this.done = this.done.intersection(new Set(stored.map(({ sourcePartition }) => sourcePartition[REQUEST])))
    for (const position of stored) {
      const id = position.sourcePartition[REQUEST]
      if (this.requests.has(id) || this.done.has(id)) continue
      const tables = JSON.parse(String(position.sourceOffset['tables'])) as readonly RequestedTable[]
      this.requests.set(id, { position, open: new Map(tables.map(({ table, keyHashes }) => [table, keyHashes])) })
    }
    return [...this.requests.values()].flatMap(({ open }) => [...open.keys()])
  }

  has(table: string): boolean {
    return this.requests.values().some(({ open }) => open.has(table))
  }

  /** Returns the keys that the open requests list for a table, or null if all keys must be compared. */
  keyHashes(table: string): RequestedTable['keyHashes'] {
    const lists = [...this.requests.values()].filter(({ open }) => open.has(table)).map(({ open }) => open.get(table))
    return lists.length > 0 && !lists.includes(null) ? lists.flatMap((list) => list ?? []) : null
  }

  /** Called when the repair of a table begins. Call the result when it has ended, whatever the outcome. */
  begin(table: string): () => void {
    const served = [...this.requests.values()]
    return () => served.forEach(({ open }) => open.delete(table))
  }

  /** Returns the offsets that report the progress of open requests, and that remove the others. */
  report(progress: string): readonly (SourcePosition | SourceRemoval)[] {
    return [...this.requests].flatMap(([id, request]): readonly (SourcePosition | SourceRemoval)[] => {
      const { sourcePartition, sourceOffset } = request.position
      if (request.open.size === 0) {
        this.requests.delete(id)
        this.done = new Set([...this.done, id])
        return [{ sourcePartition, sourceOffset: null }]
      }
      if (progress === '' || sourceOffset['progress'] === progress) return []
      request.position = { sourcePartition, sourceOffset: { ...sourceOffset, progress } }
      return [request.position]
    })
  }
}
