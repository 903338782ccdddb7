import { type IncomingMessage, request as httpRequest } from 'node:http'
import { text as readText } from 'node:stream/consumers'
import type { Logger } from '@millrace/base'
import type { Limits } from '../../src/subjects/limits.ts'
import type { RegistryAccess } from '../../src/rest/access.ts'
import { type Registry, startRegistry } from '../../src/rest/start.ts'
import { MemoryTopic } from '../../src/topic/memory-log.ts'

const INFO = { clusterId: 'test-cluster', version: '0.0.0' }

/** Returns a logger that collects the logged problems. */
export function noted(): { readonly log: Logger; readonly lines: string[] } {
  const lines: string[] = []
  const ignore = (): void => undefined
  const note = (_: object, event: string): void => void lines.push(event)
  const log: Logger = { debug: ignore, info: ignore, warn: note, error: note, child: () => log }
  return { log, lines }
}

export interface Answer {
  readonly status: number
  /** The response body, parsed if it is JSON. */
  readonly body: unknown
  readonly type: string
}

/** A registry on a free port, and a client that sends plain requests. */
export class TestRegistry {
  readonly url: string
  readonly topic: MemoryTopic
  readonly info = INFO
  private readonly registry: Registry

  private constructor(registry: Registry, topic: MemoryTopic) {
    this.registry = registry
    this.url = registry.url
    this.topic = topic
  }

  static async start(
    topic = new MemoryTopic(),
    limits: Partial<Limits> = {},
    { log, access = null }: { readonly log?: Logger; readonly access?: RegistryAccess | null } = {},
  ): Promise<TestRegistry> {
    const options = {
      topic: topic.open,
      log: log ?? noted().log,
      host: '127.0.0.1',
      port: 0,
      info: INFO,
      limits,
      access,
    }
    return new TestRegistry(await startRegistry(options), topic)
  }

  /** Sends a request and returns the body, or the HTTP status and error code as `STATUS CODE`. */
  async call(request: string, body?: unknown): Promise<unknown> {
    const { status, body: answer } = await this.send(request, body)
    return status < 400 ? answer : `${status} ${(answer as { readonly error_code: number }).error_code}`
  }

  async send(request: string, body?: unknown, headers: Readonly<Record<string, string>> = {}): Promise<Answer> {
    const [method = '', path = ''] = request.split(' ')
    const type = { 'content-type': 'application/vnd.schemaregistry.v1+json' }
    const sent = body === undefined ? '' : typeof body === 'string' ? body : JSON.stringify(body)
    const length = { 'content-length': Buffer.byteLength(sent) }
    // Use `node:http`, because random tests send thousands of requests and `fetch` costs several times as much CPU.
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      httpRequest(this.url + path, { method, headers: { ...type, ...length, ...headers } }, resolve)
        .on('error', reject)
        .end(sent)
    })
    const answer = await readText(response)
    return { status: response.statusCode ?? 0, body: parsed(answer), type: response.headers['content-type'] ?? '' }
  }

  async register(subject: string, schema: string | object, further: object = {}): Promise<string | number> {
    const text = typeof schema === 'string' ? schema : JSON.stringify(schema)
    const answer = await this.call(`POST /subjects/${subject}/versions`, { schema: text, ...further })
    return typeof answer === 'string' ? answer : (answer as { readonly id: number }).id
  }

  close(): Promise<void> {
    return this.registry.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}

export function record(name: string, ...fields: readonly string[]): object {
  const typed = fields.map((field) => ({ name: field, type: 'string', default: '' }))
  return { type: 'record', name, fields: typed }
}
