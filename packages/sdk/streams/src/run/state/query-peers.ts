// The connections over which workers read each other's state. A message is encrypted and authenticated with a secret
// that only the workers have, so the listener tells nothing to others, and needs no certificate.
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { Agent, createServer, type IncomingMessage, request, type Server, type ServerResponse } from 'node:http'
import { type AddressInfo, isIPv6 } from 'node:net'
import { errorMessage, MillraceError } from '@millrace/base'
import { extendedJson } from '../../json/extended-json.ts'
import type { KeyRange } from '../world.ts'
import { rangeAfter } from './state.ts'
import type { ValueEntry } from './worker-store.ts'

export interface PeerSettings {
  readonly host: string
  readonly port: number
  /** The first one encrypts requests. All are accepted. */
  readonly secrets: readonly string[]
}

export interface PageRequest {
  readonly store: string
  readonly task: string
  readonly range: KeyRange
}

/** Reads a page of a task that runs on this worker. Resolves with null for any other. */
export type ReadOwn = (page: PageRequest) => Promise<readonly ValueEntry[] | null>

/** `hasMore` says that the entries were cut off at `PAGE_BYTES`. */
type Answer = { readonly entries: readonly ValueEntry[]; readonly hasMore: boolean } | { readonly problem: string }

const NONCE_BYTES = 12
const TAG_BYTES = 16
const PAGE_BYTES = 1 << 20
/** An answer can exceed a page by one entry of 16 MB, in Base64. */
const MAX_BYTES = { request: 256 << 10, answer: 32 << 20 }
const CONNECTIONS = { incoming: 1024, toEachPeer: 8 }
const TIMEOUT_MS = 5_000
const DENIED = 401

export class QueryPeers {
  /** Set once the worker can answer. */
  readOwn: ReadOwn = () => Promise.resolve(null)
  private readonly host: string
  private readonly keys: readonly Buffer[]
  private readonly server: Server
  private readonly agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS.toEachPeer })

  private constructor(application: string, { host, secrets }: PeerSettings) {
    this.host = host
    this.keys = secrets.map((secret) => Buffer.from(hkdfSync('sha256', secret, application, 'millrace-queries', 32)))
    this.server = createServer(
      (incoming, response) => void this.serve(incoming, response).catch(() => response.destroy()),
    )
    // A connection that cannot be accepted fails its query, which is retried.
    this.server.on('error', () => undefined)
    this.server.maxConnections = CONNECTIONS.incoming
    this.server.requestTimeout = this.server.headersTimeout = this.server.timeout = TIMEOUT_MS
  }

  static async listen(application: string, settings: PeerSettings): Promise<QueryPeers> {
    const { host, port } = settings
    const peers = new QueryPeers(application, settings)
    await once(peers.server.listen(port, host), 'listening').catch((cause: unknown) => {
      const message = `app.run: queries must have a host and a free port of this machine: ${errorMessage(cause)}`
      throw new MillraceError('CONFIG_INVALID', message, { cause })
    })
    return peers
  }

  /** Where the other workers reach this one. */
  get url(): string {
    const { port } = this.server.address() as AddressInfo
    return `http://${isIPv6(this.host) ? `[${this.host}]` : this.host}:${port}`
  }

  /** Reads a page from another worker. Rejects with `MillraceError` if that has another secret. */
  async read(url: string, page: PageRequest): Promise<readonly ValueEntry[]> {
    const found: ValueEntry[] = []
    for (let { range } = page; ;) {
      const answer = await this.ask(url, { ...page, range })
      if ('problem' in answer) throw new Error(answer.problem)
      found.push(...answer.entries)
      const last = found.at(-1)
      if (!answer.hasMore || last === undefined) return found
      range = { ...rangeAfter(range, last.key), limit: page.range.limit - found.length }
    }
  }

  close(): void {
    this.server.close().closeAllConnections()
    this.agent.destroy()
  }

  private async ask(url: string, page: PageRequest): Promise<Answer> {
    const [key] = this.keys as [Buffer]
    const sealed = seal(key, page)
    const sent = request(url, { method: 'POST', agent: this.agent, signal: AbortSignal.timeout(TIMEOUT_MS) })
    // An error after the head of the response ends its body, too.
    sent.on('error', () => undefined).end(sealed)
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    const body = await readBody(response, MAX_BYTES.answer)
    if (response.statusCode === DENIED)
      throw new MillraceError(
        'CONFIG_INVALID',
        `The worker at ${url} does not accept the queries.secret of this one.`,
        {
          fix: 'Give all workers the same secret.',
        },
      )
    const answer = open(key, body, sealed)
    if (answer === null) throw new Error('the answer is not from a worker of this application')
    return answer as Answer
  }

  private async serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const sealed = await readBody(incoming, MAX_BYTES.request)
    for (const key of this.keys) {
      const page = open(key, sealed)
      if (page !== null) return void response.end(seal(key, await this.answer(page as PageRequest), sealed))
    }
    response.writeHead(DENIED, { connection: 'close' }).end()
  }

  private async answer(page: PageRequest): Promise<Answer> {
    try {
      const all = await this.readOwn(page)
      if (all === null) return { problem: 'the task is not running there' }
      const entries: ValueEntry[] = []
      let bytes = 0
      for (const { key, value } of all) {
        entries.push({ key, value })
        if ((bytes += key.length + value.length) > PAGE_BYTES) break
      }
      return { entries, hasMore: entries.length < all.length }
    } catch (error) {
      return { problem: errorMessage(error) }
    }
  }
}

/** Encrypts a message. An answer is tied to its `request`, so that an earlier one cannot stand in for it. */
function seal(key: Buffer, message: PageRequest | Answer, request?: Buffer): Buffer {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv('aes-256-gcm', key, nonce)
  if (request !== undefined) cipher.setAAD(request)
  return Buffer.concat([nonce, cipher.update(extendedJson.encode(message)), cipher.final(), cipher.getAuthTag()])
}

/** Returns null unless the message was sealed with this key, and for this request. */
function open(key: Buffer, sealed: Buffer, request?: Buffer): unknown {
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, sealed.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES })
    if (request !== undefined) decipher.setAAD(request)
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
    const content = decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES))
    return extendedJson.decode(Buffer.concat([content, decipher.final()]))
  } catch {
    return null
  }
}

async function readBody(message: IncomingMessage, maxBytes: number): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of message as AsyncIterable<Buffer>) {
    if ((bytes += chunk.length) > maxBytes) throw new RangeError(`the message has more than ${maxBytes} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
