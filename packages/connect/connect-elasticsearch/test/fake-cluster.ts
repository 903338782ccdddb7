import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer, type ServerOptions } from 'node:https'
import type { AddressInfo } from 'node:net'
import { gunzipSync } from 'node:zlib'

export interface BulkRequest {
  readonly path: string
  readonly headers: IncomingMessage['headers']
  readonly ids: readonly string[]
  readonly text: string
}

/** A response that replaces the server's normal response. */
export interface OtherAnswer {
  readonly status: number
  readonly body: object
}

export interface ItemFailure {
  readonly status: number
  readonly error: { readonly type: string; readonly reason: string }
}

/** An index mapping: the most recent update, plus all fields added so far. */
interface Mapping {
  readonly properties?: object
  readonly _meta?: object
}

interface ActionMetadata {
  readonly _index: string
  readonly _id?: string
  readonly version?: number
  readonly version_type?: string
  readonly if_seq_no?: number
}

export type Fields = Readonly<Record<string, unknown>>

/**
 * An in-process fake server in which every index exists. It accepts every write, unless the stored version is newer or
 * a `create` finds an existing document.
 */
export class FakeCluster implements AsyncDisposable {
  readonly written: BulkRequest[] = []
  readonly mappings = new Map<string, Mapping>()
  /** The documents by index and id. */
  readonly documents = new Map<string, { readonly version: number; readonly document: unknown }>()
  /** Called before each request. If it returns a status, the server responds with that status. */
  intercept: (method: string, path: string) => number | null = () => null
  /** Called for each item of a bulk request. If it returns a status or a failure, that is the item's result. */
  interceptItem: (document: Fields) => number | ItemFailure | null = () => null
  /** The sequence number of the last write of each document. */
  private readonly sequences = new Map<string, number>()
  private readonly deletedVersions = new Map<string, number>()
  private readonly server: Server
  private readonly scheme: string
  private readonly answer: (request: BulkRequest) => OtherAnswer | null

  private constructor(answer: (request: BulkRequest) => OtherAnswer | null, tls: ServerOptions | null) {
    this.answer = answer
    const listener: RequestListener = (incoming, response) => {
      void this.handle(incoming).then(({ status, body }) =>
        response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body)),
      )
    }
    this.scheme = tls === null ? 'http' : 'https'
    this.server = tls === null ? createServer(listener) : createSecureServer(tls, listener)
  }

  static async start(
    answer: (request: BulkRequest) => OtherAnswer | null = () => null,
    tls: ServerOptions | null = null,
  ): Promise<FakeCluster> {
    const cluster = new FakeCluster(answer, tls)
    await new Promise<void>((resolve) => cluster.server.listen(0, '127.0.0.1', resolve))
    return cluster
  }

  get url(): string {
    return `${this.scheme}://127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  /** Deletes all indices. They are created again by the next request. */
  deleteIndices(): void {
    this.mappings.clear()
    this.documents.clear()
    this.deletedVersions.clear()
  }

  /** Simulates an outage: keeps the port open, but drops every connection. */
  goAway(): void {
    this.server.on('connection', (socket) => socket.destroy())
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.server.closeAllConnections()
    await new Promise((resolve) => this.server.close(resolve))
  }

  private async handle(incoming: IncomingMessage): Promise<OtherAnswer> {
    const parts: Buffer[] = []
    for await (const part of incoming) parts.push(part as Buffer)
    const { headers, url: path = '' } = incoming
    const status = this.intercept(incoming.method ?? '', path)
    if (status !== null) return { status, body: { error: { type: 'injected', reason: 'by the test' } } }
    const bytes = Buffer.concat(parts)
    const text = (headers['content-encoding'] === 'gzip' ? gunzipSync(bytes) : bytes).toString()
    if (path.includes('/_mget')) return this.read(text)
    if (!path.includes('/_bulk')) return this.map(path.split('/')[1] ?? '', text)
    const request = { path, headers, text, ids: Array.from(text.matchAll(/"_id":"([^"]*)"/g), ([, id = '']) => id) }
    this.written.push(request)
    return this.answer(request) ?? { status: 200, body: { errors: true, items: this.store(text) } }
  }

  private map(index: string, text: string): OtherAnswer {
    const before = this.mappings.get(index)
    const given = text === '' ? {} : (JSON.parse(text) as Mapping)
    const mapping = { ...before, ...given, properties: { ...before?.properties, ...given.properties } }
    this.mappings.set(index, mapping)
    return { status: 200, body: { [index]: { mappings: mapping } } }
  }

  private read(text: string): OtherAnswer {
    const wanted = (JSON.parse(text) as { docs: readonly (ActionMetadata & { _source: string[] | false })[] }).docs
    const docs = wanted.map(({ _index, _id, _source }) => {
      const found = this.documents.get(`${_index}/${_id}`)?.document as Fields | undefined
      if (found === undefined) return { found: false }
      const state = { found: true, _seq_no: this.sequences.get(`${_index}/${_id}`) ?? 0, _primary_term: 1 }
      if (_source === false) return state
      return { ...state, _source: Object.fromEntries(_source.map((name) => [name, found[name]])) }
    })
    return { status: 200, body: { docs } }
  }

  private store(text: string): readonly object[] {
    const lines = text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Fields)
    const items: object[] = []
    for (let line = lines.shift(); line !== undefined; line = lines.shift())
      for (const [action, metadata] of Object.entries(line)) {
        const body = action === 'delete' ? {} : (lines.shift() as Fields)
        items.push({
          [action]: this.apply(
            action,
            metadata as ActionMetadata,
            action === 'update' ? (body['doc'] as Fields) : body,
          ),
        })
      }
    return items
  }

  private apply(
    action: string,
    { _index, _id = String(this.documents.size), version: given, version_type, if_seq_no }: ActionMetadata,
    fields: Fields,
  ): object {
    const status = this.interceptItem(fields)
    if (typeof status === 'object' && status !== null) return status
    if (status !== null)
      return {
        status,
        error: { type: status === 400 ? 'mapper_parsing_exception' : 'injected', reason: 'by the test' },
      }
    const path = `${_index}/${_id}`
    const stored = this.documents.get(path)
    const current = stored?.version ?? this.deletedVersions.get(path) ?? 0
    const version = given ?? current + 1
    const sequence = this.sequences.get(path) ?? 0
    if (if_seq_no !== undefined && stored === undefined && action === 'update')
      return { status: 404, error: { type: 'document_missing_exception', reason: `[${_id}]: document missing` } }
    const isStale = version < current || (version_type === 'external' && version === current)
    if (isStale || (if_seq_no ?? sequence) !== sequence || (stored !== undefined && action === 'create')) {
      const reason = `[${_id}]: version conflict, current version [${current}]`
      return { status: 409, error: { type: 'version_conflict_engine_exception', reason } }
    }
    this.sequences.set(path, sequence + 1)
    if (action === 'delete') {
      this.documents.delete(path)
      this.deletedVersions.set(path, version)
    } else
      this.documents.set(path, { version, document: action === 'update' ? updated(stored?.document, fields) : fields })
    return { status: 200 }
  }
}

/** Applies a partial update: objects are merged field by field, and anything else is replaced. */
export function updated(old: unknown, part: unknown): unknown {
  if (typeof old !== 'object' || typeof part !== 'object' || old === null || part === null) return part
  const fields = Object.entries(part).map(([name, value]) => [name, updated((old as Fields)[name], value)] as const)
  return { ...old, ...Object.fromEntries(fields) }
}
