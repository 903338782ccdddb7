import { isRetriable, rawNumber } from '@millrace/base'
import type { SinkContext } from '@millrace/connect'
import { type Change, needsFields } from './changes.ts'
import type { Config } from './config.ts'
import type { Document } from './document.ts'
import { isDocumentFault, type ServerError } from './document-faults.ts'
import { type SearchResponse, ClusterBusyError, failureReason, type SearchServer } from './search-server.ts'

export type Outcome =
  | { readonly kind: 'stored' }
  /**
   * The change was not applied, because the stored document has a newer version or the data stream already contains it.
   * `version` is the stored version, or 0 if the server does not report it.
   */
  | { readonly kind: 'outdated'; readonly version: bigint }
  /** Somebody has changed the document since its state was read. */
  | { readonly kind: 'changed' }
  /** The server rejects this document. */
  | { readonly kind: 'refused'; readonly error: Error }
  /** The server could not take the change now, so it must be retried. */
  | { readonly kind: 'busy'; readonly error: Error }

interface Item {
  readonly status: number
  readonly error?: ServerError
}

/** The result of reading a stored document. `_source` is absent if the document does not exist. */
interface Found {
  readonly _source?: Document
  readonly found?: boolean
  readonly _seq_no?: number
  readonly _primary_term?: number
  readonly error?: unknown
  /** Describes the error, or that of the whole request. */
  readonly reason?: string
}

type Line = readonly [change: Change, text: string]

const STORED: Outcome = { kind: 'stored' }
/** Errors caused by a transient state of the index, although their status is 403 or 404. */
const INDEX_ERRORS = /^(cluster_block|index_not_found|index_closed)/
/** Errors of a read that last: the user may only write, or an alias has several indices. */
const UNREADABLE = /security_exception|illegal_argument|^status 4|^no state/

/** Writes changes of different documents with the bulk API. */
export class BulkWriter {
  private readonly server: SearchServer
  private readonly context: SinkContext<Config>

  constructor(server: SearchServer, context: SinkContext<Config>) {
    this.server = server
    this.context = context
  }

  /**
   * Reads the state of the documents that are changed conditionally. If a request reaches the server late, after a
   * timeout or a process pause, its documents have another state by then, and the server rejects it.
   *
   * A missing document has no state, so its change gets the next version instead. The server remembers the version of
   * a deleted document for `index.gc_deletes`, and reports it in a conflict.
   */
  async readStates(changes: readonly Change[], deletedVersion: (change: Change) => bigint): Promise<readonly Change[]> {
    const reads = changes.filter(({ isConditional }) => isConditional)
    if (reads.length === 0) return changes
    const answers = await this.read(reads.map(({ target, id }) => ({ _index: target.name, _id: id, _source: false })))
    const states = new Map(reads.map((change, at) => [change, answers[at]]))
    return changes.map((change) => {
      if (change.isConditional !== true) return change
      const { found, _seq_no: sequence = -1, _primary_term: term = 0, reason = 'no state' } = states.get(change) ?? {}
      if (found === false)
        return { ...change, expected: null, version: { number: deletedVersion(change) + 1n, from: 'server' } }
      if (sequence >= 0) return { ...change, expected: { if_seq_no: sequence, if_primary_term: term } }
      const text = `the documents of ${change.target.name} cannot be read: ${reason}`
      if (!UNREADABLE.test(reason)) throw new ClusterBusyError(text)
      this.context.warn(`a delayed request can overwrite newer fields, because ${text}`)
      return change
    })
  }

  /**
   * Fills in the fields that the source did not send (`kept`) from the stored documents. Afterwards, `kept` lists only
   * the fields that were not found.
   */
  async complete(changes: readonly Change[]): Promise<readonly Change[]> {
    const reads = changes
      .filter(needsFields)
      .flatMap((change) => (change.origins ?? [change.id]).map((id) => ({ change, id })))
    if (reads.length === 0) return changes
    const docs = reads.map(({ change, id }) => ({ _index: change.target.name, _id: id, _source: change.kept }))
    const found = await this.read(docs)
    const fields = new Map<Change, Document>()
    for (const [at, { change, id }] of reads.entries()) {
      const { _source, reason } = found[at] as Found
      if (reason !== undefined) {
        const text = `Document ${id} of ${change.target.name} cannot be read: ${reason}`
        throw reason.includes('illegal_argument') ? new Error(text) : new ClusterBusyError(text)
      }
      fields.set(change, { ..._source, ...fields.get(change) })
    }
    return changes.map((change) => {
      const own = fields.get(change)
      if (own === undefined) return change
      return { ...change, document: { ...change.document, ...own }, kept: change.kept.filter((name) => !(name in own)) }
    })
  }

  private async read(docs: readonly object[]): Promise<readonly Found[]> {
    const response = await this.server.request('POST', '/_mget', JSON.stringify({ docs }))
    const found = (response.body as { readonly docs?: readonly Found[] }).docs
    if (found === undefined) return docs.map(() => ({ reason: failureReason(response) }))
    return found.map((one) => (one.error === undefined ? one : { reason: failureReason({ ...response, body: one }) }))
  }

  /**
   * Sends the changes in up to `maxRequests` concurrent bulk requests. Concurrent requests are unordered, so if
   * `maxRequests` is above 1, each change must be for a different document. Errors for individual documents are
   * returned as outcomes. The promise rejects if the server refuses a request as a whole.
   */
  async write(changes: readonly Change[], maxRequests: number): Promise<ReadonlyMap<Change, Outcome>> {
    const outcomes = new Map<Change, Outcome>()
    const batches = this.splitIntoBatches(changes)
    let busy: Error | null = null
    const sendAll = async (): Promise<void> => {
      for (let batch = batches.shift(); batch !== undefined; batch = batches.shift())
        try {
          if (busy === null) await this.send(batch, outcomes)
          else for (const [change] of batch) outcomes.set(change, { kind: 'busy', error: busy })
        } catch (error) {
          if (!isRetriable(error)) throw error
          busy = error as Error
          // Retry only the changes without an outcome, because a batch that was split may be partly stored.
          for (const [change] of batch) if (!outcomes.has(change)) outcomes.set(change, { kind: 'busy', error: busy })
        }
    }
    await Promise.all(Array.from({ length: maxRequests }, sendAll))
    return outcomes
  }

  private splitIntoBatches(changes: readonly Change[]): Line[][] {
    const { 'batch.size': maxCount, 'bulk.size.bytes': maxBytes } = this.context.config
    const batches: Line[][] = []
    let bytes = Infinity
    for (const change of changes) {
      const text = formatAction(change)
      const length = Buffer.byteLength(text)
      const last = batches.at(-1)
      if (last === undefined || last.length >= maxCount || (maxBytes >= 0 && bytes + length > maxBytes)) {
        batches.push([[change, text]])
        bytes = length
      } else {
        last.push([change, text])
        bytes += length
      }
    }
    return batches
  }

  private async send(batch: readonly Line[], outcomes: Map<Change, Outcome>): Promise<void> {
    const path = '/_bulk?filter_path=errors,items.*.status,items.*.error'
    // Confirm that this task still owns its partitions. After a process pause, another task may have written newer
    // values, and not every change is protected by a version.
    await this.context.certainty()
    const response = await this.server.request('POST', path, batch.map(([, text]) => text).join(''))
    if (response.status === 200)
      return batch.forEach(([change], at) => outcomes.set(change, toOutcome(change, responseItem(response, at))))
    if (response.status !== 400 && response.status !== 413)
      throw new Error(`Documents cannot be written: ${failureReason(response)}`)
    // Either one bad document failed the whole request, or the request is too large for the server.
    const [first] = batch
    if (batch.length === 1 && first !== undefined) return void outcomes.set(first[0], requestOutcome(response))
    const half = Math.ceil(batch.length / 2)
    await this.send(batch.slice(0, half), outcomes)
    await this.send(batch.slice(half), outcomes)
  }
}

function formatAction({ target, id, action: wanted, document, version, expected }: Change): string {
  const action = expected === null && wanted === 'update' ? 'index' : wanted
  // Different records can have the same timestamp version, so it must exceed the stored one.
  const versionType = version?.from === 'timestamps' || version?.from === 'server' ? 'external' : 'external_gte'
  const metadata = {
    _index: target.name,
    ...(id !== null && { _id: id }),
    ...(version !== null && { version: rawNumber(String(version.number)), version_type: versionType }),
    ...(expected ?? (action === 'update' && { retry_on_conflict: 5 })),
  }
  const actionLine = `${JSON.stringify({ [action]: metadata })}\n`
  if (action === 'delete') return actionLine
  // Even an update without an effect must change the state, which fences earlier requests.
  const update = { doc: document, ...(expected === undefined ? { doc_as_upsert: true } : { detect_noop: false }) }
  return `${actionLine}${JSON.stringify(action === 'update' ? update : document)}\n`
}

function responseItem({ body }: SearchResponse, at: number): Item {
  const { items } = body as { readonly items: readonly Readonly<Record<string, Item>>[] }
  return (
    Object.values(items[at] ?? {})[0] ?? {
      status: 500,
      error: { type: 'no_result', reason: 'the response omits it' },
    }
  )
}

/** Returns the outcome of the only change in a request that has failed as a whole. */
function requestOutcome(response: SearchResponse): Outcome {
  const { error } = (response.body ?? {}) as Pick<Item, 'error'>
  if (response.status === 413 || (error !== undefined && isDocumentFault(response.status, error)))
    return { kind: 'refused', error: new Error(failureReason(response)) }
  throw new ClusterBusyError(failureReason(response))
}

function toOutcome({ action, target, id, expected }: Change, { status, error }: Item): Outcome {
  if (error === undefined) return STORED
  if (expected && (status === 409 || error.type === 'document_missing_exception')) return { kind: 'changed' }
  if (status === 409 && (action !== 'update' || expected === null))
    return { kind: 'outdated', version: BigInt(/current version \[(\d+)\]/.exec(error.reason)?.[1] ?? 0) }
  const reason = [error.reason, error.caused_by?.reason].filter((part) => part !== undefined).join(': ')
  const text = `document ${id} of ${target.name}: ${error.type}: ${reason}`
  if (isDocumentFault(status, error)) {
    const fix = reason.includes('failed to parse field')
      ? `. Change the field's mapping, or convert the field with a transformation.`
      : ''
    return { kind: 'refused', error: new Error(text + fix) }
  }
  if ([400, 409, 429].includes(status) || status >= 500 || INDEX_ERRORS.test(error.type))
    return { kind: 'busy', error: new ClusterBusyError(text) }
  throw new Error(text)
}
