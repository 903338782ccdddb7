import { PassThrough } from 'node:stream'
import { isDeepStrictEqual } from 'node:util'
import type { FastifyRequest } from 'fastify'
import type { VerifyLine } from '../verify/report.ts'
import { Session } from '../verify/session.ts'
import { verify } from '../verify/verification.ts'
import { connectorOf, typeOf } from './connector-routes.ts'
import { RestError } from './rest-error.ts'
import type { RoutePlace } from './rest-server.ts'

const PROGRESS_MS = 1_000
const TIMEOUT_SECONDS = 60
const MAX_TIMEOUT_SECONDS = 86_400
/** Each has its own memory, files and connection. */
const MAX_AT_ONCE = 4

/** Verifies a connector on this worker. The response has a line of JSON each second, and the verification is canceled when the caller disconnects. */
export function addVerifyRoutes({ server, worker }: RoutePlace): void {
  let running = 0
  server.post('/connectors/:name/verify', async (request, reply) => {
    const { name, config } = connectorOf(worker, request)
    const { repairs, timeoutMs } = optionsOf(request)
    const ending = new AbortController()
    reply.raw.once('close', () => ending.abort())
    const properties = await worker.providers.resolve(config)
    const className = properties['connector.class'] ?? ''
    const connector = await worker.plugins.find(className)
    if (connector === null) throw new RestError(500, `This worker has no connector ${className}`)
    if (connector.verifier === undefined)
      throw new RestError(400, `Connector ${name} cannot be verified: ${className} does not support it.`)
    const foreignTopics = await topicsOfOtherSources(worker, name)
    const connection = await worker.connections.open(connector, properties)
    if (running >= MAX_AT_ONCE) {
      await connection[Symbol.asyncDispose]()
      throw new RestError(409, `This worker is running ${MAX_AT_ONCE} verifications. Retry when one completes.`)
    }
    const rest = (): string | null => {
      const target = worker.configs.get(name)?.target ?? 'DELETED'
      return target === 'STARTED' ? null : target.toLowerCase()
    }
    const isReconfigured = (): boolean => !isDeepStrictEqual(worker.configs.get(name)?.config ?? config, config)
    const { clients, registries } = connection
    const session = new Session({ clients, signal: ending.signal, timeoutMs, rest, isReconfigured })
    const answer = new PassThrough()
    const lineOf = (line: VerifyLine): string => `${JSON.stringify(line, hidden)}\n`
    // Keys are data of the user, and may look like a password by chance.
    const hidden = (field: string, value: unknown): unknown =>
      field === 'reason' || field === 'error' ? worker.secrets.hideIn(String(value)) : value
    const tell = (): void => void (answer.writableNeedDrain || answer.write(lineOf({ progress: session.progress })))
    const timer = setInterval(tell, PROGRESS_MS)
    const log = worker.log.child({ connector: name })
    const {
      offsets,
      config: { properties: workerProperties },
    } = worker
    running++
    tell()
    void verify(connector, {
      name,
      properties,
      workerProperties,
      registries,
      offsets,
      foreignTopics,
      session,
      log,
      repairs,
    })
      .then((report): VerifyLine => ({ report }))
      .catch((error: unknown): VerifyLine => ({ error: error instanceof Error ? error.message : String(error) }))
      .then((line) => {
        running--
        clearInterval(timer)
        const result = 'report' in line ? line.report.result : ending.signal.aborted ? 'canceled' : 'failed'
        log.info({ result, ...session.counts }, 'verification ended')
        answer.end(lineOf(line))
        return connection[Symbol.asyncDispose]()
      })
    return reply.type('application/x-ndjson').send(answer)
  })
}

async function topicsOfOtherSources(worker: RoutePlace['worker'], own: string): Promise<ReadonlyMap<string, string>> {
  const topics = new Map<string, string>()
  for (const name of worker.configs.names)
    if (name !== own && (await typeOf(worker, worker.configs.get(name)?.config ?? {})) !== 'sink')
      for (const topic of worker.statuses.topicsOf(name)) topics.set(topic, name)
  return topics
}

function optionsOf({ query }: FastifyRequest): { readonly repairs: boolean; readonly timeoutMs: number } {
  const { repair = 'false', timeout = String(TIMEOUT_SECONDS) } = query as Readonly<Record<string, string | undefined>>
  if (repair !== 'true' && repair !== 'false')
    throw new RestError(400, `repair must be true or false, not "${repair}".`)
  const seconds = Number(timeout)
  if (!(seconds > 0 && seconds <= MAX_TIMEOUT_SECONDS))
    throw new RestError(400, `timeout must be a number of seconds up to ${MAX_TIMEOUT_SECONDS}, not "${timeout}".`)
  return { repairs: repair === 'true', timeoutMs: seconds * 1000 }
}
