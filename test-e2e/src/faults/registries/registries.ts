// Schema registries of one cluster, each in a process of its own.
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { until, waitFor } from '../../harness/cluster/cluster-view.ts'
import { CLI } from '../../harness/cluster/node-program.ts'
import type { Stage } from '../../harness/trial/stage.ts'
import { nodeCommand } from '../../harness/trial/worker-process.ts'

const READY_MS = 90_000
/**
 * The response timeout. It outlasts both the pauses that the test injects and a registry's own timeout for broker
 * requests.
 */
const RESPONSE_MS = 60_000

export interface Answer {
  readonly status: number
  readonly body: unknown
  /** Whether this is a retry after an attempt with an unknown outcome. */
  readonly isRepeated: boolean
}

/** Starts a registry as a worker of the stage. Resolves with its URL when it is ready. */
export async function startRegistry(stage: Stage): Promise<string> {
  const [port] = await freePorts(1)
  const bootstrap = stage.cluster?.bootstrap.join() ?? ''
  await stage.startWorker(nodeCommand(CLI, 'registry', '--bootstrap', bootstrap, '--listener', `127.0.0.1:${port}`))
  return ready(`http://127.0.0.1:${port}`)
}

/** Resolves with the URL when the registry has read the schemas. */
export async function ready(url: string): Promise<string> {
  await until(`the registry ${url}`, READY_MS, async () => (await fetch(`${url}/subjects`)).ok)
  return url
}

export async function request(url: string, method: string, body?: object): Promise<Omit<Answer, 'isRepeated'>> {
  const answer = await fetch(url, {
    method,
    signal: AbortSignal.timeout(RESPONSE_MS),
    headers: { 'content-type': 'application/vnd.schemaregistry.v1+json' },
    ...(body !== undefined && { body: JSON.stringify(body) }),
  })
  return { status: answer.status, body: await answer.json() }
}

/** Sends requests to any of the registries, like a client that is configured with all their URLs. */
export class AnyRegistry {
  /** The longest time until a request had a response. */
  longestMs = 0
  requests = 0
  /** Requests that had to be sent again. */
  repeated = 0
  private readonly urls: readonly string[]
  private readonly chance: () => number

  constructor(urls: readonly string[], chance: () => number) {
    this.urls = urls
    this.chance = chance
  }

  /** Sends a request to a random registry, and fails over to the next until one responds. */
  async ask(method: string, path: string, body?: object): Promise<Answer> {
    const begunMs = performance.now()
    let [at, isRepeated] = [Math.floor(this.chance() * this.urls.length), false]
    this.requests++
    const answer = await waitFor(`${method} ${path}`, 3 * RESPONSE_MS, async () => {
      const url = this.urls[at++ % this.urls.length] as string
      const answer = await request(url + path, method, body).catch((error: unknown) => {
        isRepeated ||= !isUnsent(error)
        throw error
      })
      if (answer.status < 500) return answer
      isRepeated = true
      throw new Error(`${answer.status} ${JSON.stringify(answer.body)}`)
    })
    this.longestMs = Math.max(this.longestMs, performance.now() - begunMs)
    if (isRepeated) this.repeated++
    return { ...answer, isRepeated }
  }
}

function isUnsent(error: unknown): boolean {
  return ((error as Error).cause as { readonly code?: string } | undefined)?.code === 'ECONNREFUSED'
}
