import { createServer, type IncomingMessage, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer, type ServerOptions } from 'node:https'
import type { AddressInfo } from 'node:net'
import { gunzipSync } from 'node:zlib'

/** A request to write documents. */
export interface BulkRequest {
  readonly path: string
  readonly headers: IncomingMessage['headers']
  readonly ids: readonly string[]
  readonly text: string
}

/** What `answer` returns instead of the usual answer. */
export interface OtherAnswer {
  readonly status: number
  readonly body: object
}

/** The mapping of an index: what was written last, and all fields. */
interface Mapping {
  readonly properties?: object
  readonly _meta?: object
}

interface ActionMetadata {
  readonly _index: string
  readonly _id: string
  readonly version?: number
}

/** A server of this process that has an index for every name and takes every document, unless it has a newer version or must be created and exists. */
export class FakeCluster implements AsyncDisposable {
  readonly written: BulkRequest[] = []
  readonly mappings = new Map<string, Mapping>()
  /** The documents by index and id. */
  readonly documents = new Map<string, { readonly version: number; readonly document: unknown }>()
  /** Called before each request. A status that it returns is the answer. */
  intercept: (method: string, path: string) => number | null = () => null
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
  }

  /** Keeps the port, but ends every connection. */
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

  private store(text: string): readonly object[] {
    const lines = text.split('\n').slice(0, -1)
    return lines.flatMap((line, at) => {
      if (at % 2 === 1) return []
      const { index, create } = JSON.parse(line) as Readonly<Partial<Record<'index' | 'create', ActionMetadata>>>
      const { _index, _id, version = 0 } = (index ?? create) as ActionMetadata
      const documentKey = `${_index}/${_id}`
      const stored = this.documents.get(documentKey)
      if (stored !== undefined && (create !== undefined || version < stored.version)) {
        const reason = `[${_id}]: version conflict, current version [${stored.version}]`
        return [{ index: { status: 409, error: { type: 'version_conflict_engine_exception', reason } } }]
      }
      this.documents.set(documentKey, { version, document: JSON.parse(lines[at + 1] ?? '') })
      return [{ index: { status: 200 } }]
    })
  }
}
