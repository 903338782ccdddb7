import avsc from 'avsc'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json as bodyOf } from 'node:stream/consumers'

interface Stored {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: string
  readonly schemaType?: string
  readonly references?: readonly unknown[]
}

/**
 * A failure to inject instead of a response: an HTTP status, a registry error, a web page, a gateway error, a redirect
 * to the same path, a closed connection, or silence.
 */
type Failure = number | Refusal | 'page' | 'no route' | 'moved' | 'close' | 'silence'

export class Refusal extends Error {
  readonly status: number
  readonly code: number

  constructor(status: number, code: number, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

/**
 * An in-memory schema registry with Confluent's paths and error codes. It checks Avro schemas for compatibility with
 * the latest version.
 */
export class FakeRegistry {
  readonly url: string
  /** The requests received so far, such as `GET /subjects`. */
  readonly requests: string[] = []
  readonly authorizations: (string | undefined)[] = []
  readonly failures: Failure[] = []
  private readonly server: ReturnType<typeof createServer>
  private versions: Stored[] = []
  private level = 'BACKWARD'
  /** Recorded answers by path. */
  private readonly answers: Readonly<Record<string, unknown>>

  private constructor(server: ReturnType<typeof createServer>, answers: Readonly<Record<string, unknown>>) {
    this.server = server
    this.answers = answers
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    server.on('request', (request: IncomingMessage, response: ServerResponse) => void this.serve(request, response))
  }

  static async start(answers: Readonly<Record<string, unknown>> = {}): Promise<FakeRegistry> {
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    return new FakeRegistry(server, answers)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.server.closeAllConnections()
    await new Promise((resolve) => this.server.close(resolve))
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '' } = request
    const [path = ''] = url.split('?')
    this.requests.push(`${method} ${path}`)
    this.authorizations.push(request.headers.authorization)
    const failure = this.failures.shift()
    if (failure === 'close') return void request.socket.destroy()
    if (failure === 'silence') return
    if (failure === 'page')
      return void response.writeHead(404, { 'content-type': 'text/html' }).end('<h1>Not found</h1>')
    const send = (status: number, body: unknown): void =>
      void response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
    if (failure === 'no route') return send(404, { message: 'no route matched' })
    if (failure === 'moved') return void response.writeHead(301, { location: url }).end()
    if (typeof failure === 'number') return send(failure, { error_code: failure, message: 'not now' })
    try {
      if (failure !== undefined) throw failure
      const body = method === 'POST' || method === 'PUT' ? ((await bodyOf(request)) as Stored) : null
      send(200, this.answers[path] ?? this.answer(method, path.slice(1).split('/').map(decodeURIComponent), body))
    } catch (error) {
      const { status = 500, code = 50001, message } = error as Partial<Refusal>
      send(status, { error_code: code, message })
    }
  }

  private answer(method: string, [first, subject, third, fourth]: readonly string[], body: Stored | null): unknown {
    if (first === 'schemas') {
      const schema = this.found(({ id }) => id === Number(third), 40403, 'Schema not found')
      if (fourth === undefined) return schema
      return this.versions.filter(({ id }) => id === schema.id).map(({ subject, version }) => ({ subject, version }))
    }
    if (first === 'config') {
      if (method === 'GET') return { compatibilityLevel: this.level }
      this.level = (body as unknown as { compatibility: string }).compatibility
      return { compatibility: this.level }
    }
    if (first === 'compatibility') {
      const messages = this.problems(third ?? '', body!)
      return { is_compatible: messages.length === 0, messages }
    }
    if (subject === undefined) return [...new Set(this.versions.map((stored) => stored.subject))]
    if (method === 'POST')
      return third === undefined ? this.lookUp(subject, body!) : { id: this.register(subject, body!) }
    return this.subject(method, subject, fourth)
  }

  private subject(method: string, subject: string, version: string | undefined): unknown {
    const all = this.versions.filter((stored) => stored.subject === subject)
    if (all.length === 0) throw new Refusal(404, 40401, `Subject '${subject}' not found.`)
    if (version === undefined && method === 'GET') return all.map((stored) => stored.version)
    const chosen =
      version === undefined ? all : all.filter((stored) => version === 'latest' || stored.version === Number(version))
    if (chosen.length === 0) throw new Refusal(404, 40402, `Version ${version} not found.`)
    if (method === 'GET') return chosen.at(-1)
    this.versions = this.versions.filter((stored) => !chosen.includes(stored))
    return version === undefined ? chosen.map((stored) => stored.version) : Number(version)
  }

  private found(wanted: (stored: Stored) => boolean, code: number, message: string): Stored {
    const stored = this.versions.find(wanted)
    if (stored === undefined) throw new Refusal(404, code, message)
    return stored
  }

  private lookUp(subject: string, { schema }: Stored): Stored {
    return this.found((stored) => stored.subject === subject && stored.schema === schema, 40403, 'Schema not found')
  }

  private register(subject: string, { schema, schemaType = 'AVRO', references = [] }: Stored): number {
    const same = this.versions.find((stored) => stored.schema === schema)
    if (same?.subject === subject) return same.id
    const [problem] = this.problems(subject, { schema, schemaType } as Stored)
    if (problem !== undefined)
      throw new Refusal(
        409,
        409,
        `The schema is incompatible with an earlier schema of "${subject}", details: [${problem}]`,
      )
    const id = same?.id ?? 1 + this.versions.reduce((max, stored) => Math.max(max, stored.id), 0)
    const version = 1 + this.versions.filter((stored) => stored.subject === subject).length
    // Registries omit `schemaType` for Avro.
    const type = schemaType === 'AVRO' ? {} : { schemaType }
    this.versions.push({ subject, version, id, schema, ...type, ...(references.length === 0 ? {} : { references }) })
    return id
  }

  private problems(subject: string, { schema, schemaType = 'AVRO' }: Stored): string[] {
    const latest = this.versions.findLast((stored) => stored.subject === subject)
    if (schemaType !== 'AVRO' || latest === undefined || this.level === 'NONE') return []
    const [reader, writer] = [schema, latest.schema].map((text) => avsc.Type.forSchema(JSON.parse(text)))
    try {
      reader!.createResolver(writer!)
      return []
    } catch (error) {
      return [(error as Error).message]
    }
  }
}
