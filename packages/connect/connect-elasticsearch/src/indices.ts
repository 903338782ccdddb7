import { isDeepStrictEqual } from 'node:util'
import type { Schema, SinkContext } from '@millrace/connect'
import type { Config } from './config.ts'
import { mergeProperties, missingProperties, type Properties, toProperties } from './mapping.ts'
import { type SearchResponse, ClusterBusyError, failureReason, type SearchServer } from './search-server.ts'
import type { Target } from './targets.ts'

/** The `_meta` of each index of a target. An alias or a data stream can have several. */
export type IndexMeta = readonly Readonly<Record<string, unknown>>[]

interface IndexState {
  properties: Properties
  /** The schemas whose fields are already in the index mapping. */
  readonly schemas: WeakSet<Schema>
  /** The concrete indices, in the order of `notes`. */
  readonly names: readonly string[]
  notes: IndexMeta
  /** The indices that were read-only at the last update. They are tried again when `names` changes. */
  readOnly: ReadonlySet<string>
}

interface IndexMapping {
  readonly properties?: Properties
  readonly _meta?: IndexMeta[number]
}

/**
 * Manages the indices and data streams that the task writes to: creates them, maps schema fields, and stores the sink's
 * metadata in their `_meta`.
 */
export class Indices {
  private readonly server: SearchServer
  private readonly context: SinkContext<Config>
  private readonly known = new Map<string, IndexState>()
  /** The indices whose mappings were read since the last `expire`. */
  private readonly current = new Set<string>()
  /** The indices for which the server has rejected a `_meta` update. */
  private readonly refused = new Set<string>()

  constructor(server: SearchServer, context: SinkContext<Config>) {
    this.server = server
    this.context = context
  }

  /**
   * Invalidates the cached index state, so that `prepare` reads each index again. This is how a deleted index is
   * noticed. Writes to it still succeed, because the server silently recreates the index without its mapping and
   * `_meta`.
   */
  expire(): void {
    this.current.clear()
  }

  /** Makes sure that the index exists and has the fields of the schema. */
  async prepare(target: Target, schema: Schema | null): Promise<void> {
    if (!this.current.has(target.name)) await this.refresh(target)
    const known = this.known.get(target.name) as IndexState
    if (schema === null || known.schemas.has(schema)) return
    const wanted = toProperties(schema, this.context.config['compact.map.entries'])
    const missing = missingProperties(known.properties, wanted)
    if (Object.keys(missing).length > 0) await this.define(target, known, missing)
    known.schemas.add(schema)
  }

  private async define(target: Target, known: IndexState, missing: Properties): Promise<void> {
    const response = await this.putMapping(target, () => ({ properties: missing }))
    if (response.status === 200) known.properties = mergeProperties(known.properties, missing)
    else
      this.context.log.warn(
        { index: target.name, reason: failureReason(response) },
        'cannot update the mapping, so the server infers the field types',
      )
  }

  /** Returns the cached field mappings of the target. */
  propertiesOf({ name }: Target): Properties {
    return this.known.get(name)?.properties ?? {}
  }

  /** Returns the target's `_meta` as it was last read or written. */
  metaOf({ name }: Target): IndexMeta {
    return this.known.get(name)?.notes ?? []
  }

  /** Adds entries to the index's current `_meta`. Resolves with false if the server rejects the update. */
  async putMeta(target: Target, entries: (notes: IndexMeta) => object): Promise<boolean> {
    const { name } = target
    if (this.refused.has(name)) return false
    if (this.onlyReadOnlyLack(target, entries)) return true
    const notes = await this.refresh(target)
    const added = entries(notes)
    const metaAt = (at: number): IndexMeta[number] => ({ ...notes[at], ...added })
    const response = await this.putMapping(target, (at) => ({ _meta: metaAt(at) }))
    if (response.status === 404) throw new ClusterBusyError(`The index ${name} was deleted.`)
    const known = this.known.get(name) as IndexState
    const { names, readOnly } = known
    if (response.status === 200)
      known.notes = notes.map((note, at) => (readOnly.has(names[at] ?? '') ? note : metaAt(readOnly.size > 0 ? at : 0)))
    else if (this.context.config['topic.id.check'])
      throw new Error(
        `Topic IDs cannot be stored in ${name}: ${failureReason(response)}. Allow the user to update the index mapping. To accept that records of a recreated topic can be lost, set topic.id.check=false.`,
      )
    else {
      this.refused.add(name)
      const fields = { index: name, reason: failureReason(response), fix: 'allow the user to update the index mapping' }
      this.context.log.warn(fields, 'cannot store topic IDs in the index: records of a recreated topic can be lost')
    }
    return response.status === 200
  }

  /** Whether the target has read-only indices, and all its other indices already have the entries. */
  private onlyReadOnlyLack({ name }: Target, entries: (notes: IndexMeta) => object): boolean {
    const known = this.known.get(name)
    if (known === undefined || known.readOnly.size === 0) return false
    const { names, notes, readOnly } = known
    const added = entries(notes)
    return notes.every((note, at) => readOnly.has(names[at] ?? '') || isDeepStrictEqual(note, { ...note, ...added }))
  }

  /** Reads the index, and creates it if it is missing. */
  async refresh(target: Target): Promise<IndexMeta> {
    const { name } = target
    let response = await this.mapping(target)
    if (response.status === 404) {
      await this.create(target)
      response = await this.mapping(target)
    }
    if (response.status !== 200) throw new Error(`The mapping of ${name} cannot be read: ${failureReason(response)}`)
    const mappings = parseMappings(response)
    const properties = mappings.reduce<Properties>((all, mapping) => mergeProperties(all, mapping.properties ?? {}), {})
    const notes = mappings.map(({ _meta = {} }) => _meta)
    const before = this.known.get(name)
    const isSame = before !== undefined && isDeepStrictEqual(before.properties, properties)
    const names = Object.keys(response.body as object)
    const hasSameIndices = before !== undefined && isDeepStrictEqual(new Set(before.names), new Set(names))
    const readOnly = hasSameIndices ? before.readOnly : new Set<string>()
    this.known.set(name, { properties, names, notes, readOnly, schemas: isSame ? before.schemas : new WeakSet() })
    this.current.add(name)
    return notes
  }

  /**
   * Updates the target's mapping. An alias or data stream can have old indices that receive no documents and stay
   * read-only forever. They block an update of the whole target, even with `write_index_only`, so the other indices are
   * then updated one by one. If all are read-only, the error is retriable, and the sink waits.
   */
  private async putMapping({ name }: Target, mappingAt: (at: number) => IndexMapping): Promise<SearchResponse> {
    const known = this.known.get(name) as IndexState
    const put = (index: string, at: number): Promise<SearchResponse | ClusterBusyError> =>
      this.server.request('PUT', `/${index}/_mapping`, JSON.stringify(mappingAt(at))).catch(blockError)
    known.readOnly = new Set()
    let result = await put(name, 0)
    if (!(result instanceof Error)) return result
    if (known.names.length === 1) throw result
    const readOnly = new Set<string>()
    for (const [at, index] of known.names.entries()) {
      const own = await put(index, at)
      if (own instanceof Error) readOnly.add(index)
      else if (own.status === 200) result = own
      else return own
    }
    if (result instanceof Error) throw result
    known.readOnly = readOnly
    return result
  }

  private mapping({ name }: Target): Promise<SearchResponse> {
    return this.server.request('GET', `/${name}/_mapping`)
  }

  /** Creates the index or data stream. Another task may be creating it concurrently. */
  private async create({ name, isStream }: Target): Promise<void> {
    const create = (): Promise<SearchResponse> =>
      this.server.request('PUT', isStream ? `/_data_stream/${name}` : `/${name}`)
    let response = await create()
    if (isStream && /no matching index template/.test(failureReason(response))) {
      const template = JSON.stringify({ index_patterns: [name], data_stream: {}, priority: 200 })
      await this.server.request('PUT', `/_index_template/${name}`, template)
      response = await create()
    }
    if (response.status !== 200 && !/already.exists/.test(failureReason(response)))
      throw new Error(`The ${isStream ? 'data stream' : 'index'} ${name} cannot be created: ${failureReason(response)}`)
  }
}

/** Returns the error if it is that of a read-only index, and throws any other. */
function blockError(error: unknown): ClusterBusyError {
  if (error instanceof ClusterBusyError && error.message.includes('status 403, cluster_block_exception')) return error
  throw error
}

function parseMappings({ body }: SearchResponse): readonly IndexMapping[] {
  return Object.values(body as Readonly<Record<string, { readonly mappings: IndexMapping }>>).map(
    (index) => index.mappings,
  )
}
