import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll } from 'vitest'

/** Creates a temporary directory for a test file, with a function that writes text, bytes or JSON into it. */
export function temporaryFiles() {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-apply-'))
  afterAll(() => rmSync(directory, { recursive: true }))
  const write = (content: string | object, name = 'cluster.yaml'): string => {
    writeFileSync(
      join(directory, name),
      typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content, null, 2),
    )
    return join(directory, name)
  }
  return { directory, write }
}

export function avro(name: string, ...fields: readonly object[]): string {
  return JSON.stringify({ type: 'record', name, fields })
}

type Config = Readonly<Record<string, string>>

/**
 * An in-memory Connect worker. Like Kafka Connect, it exposes passwords in error messages. It also exposes them in
 * connector configurations, unless `redact` is set.
 */
export class MemoryWorker {
  readonly configs = new Map<string, Record<string, string>>()
  readonly #redact: (config: Config) => Config

  constructor(redact = (config: Config): Config => config) {
    this.#redact = redact
  }

  async request({
    method,
    path,
    body,
  }: {
    readonly method?: string
    readonly path: string
    readonly body?: object
  }): Promise<unknown> {
    const [, collection, name = ''] = path.split('/')
    const config = body as Record<string, string>
    if (path.endsWith('/validate'))
      return {
        configs: [
          {
            value: { name: 'pin', errors: config['pin']?.startsWith('bad') ? [`Invalid value ${config['pin']}`] : [] },
          },
        ],
      }
    if (collection === 'connector-plugins') return [{ name: 'pin', type: 'PASSWORD' }]
    if (method === 'PUT') return this.configs.set(name, config)
    if (method === 'DELETE') return this.configs.delete(name)
    return Object.fromEntries(
      Array.from(this.configs, ([key, stored]) => [key, { info: { config: this.#redact(stored) } }]),
    )
  }
}
