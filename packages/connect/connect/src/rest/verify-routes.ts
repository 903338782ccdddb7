import { PassThrough } from 'node:stream'
import { isDeepStrictEqual } from 'node:util'
import { errorMessage } from '@millrace/base'
import type { FastifyRequest } from 'fastify'
import type { VerifyLine } from '../verify/report.ts'
import { Session } from '../verify/session.ts'
import { verify } from '../verify/verification.ts'
import { connectorType, requireConnector, requirePlugin } from './connector-routes.ts'
import { RestError } from './rest-error.ts'
import type { RouteDeps } from './route-deps.ts'

const PROGRESS_MS = 1_000
const TIMEOUT_SECONDS = 60
const MAX_TIMEOUT_SECONDS = 86_400
/** The maximum number of concurrent verifications. Each needs its own memory, files and connection. */
const MAX_CONCURRENT = 4

/**
 * Adds the route that verifies a connector on this worker. It streams one line of JSON per second, and cancels the
 * verification if the caller disconnects.
 */
export function addVerifyRoutes({ server, worker }: RouteDeps): void {
  let running = 0
  server.post('/connectors/:name/verify', async (request, reply) => {
    const { name, config } = requireConnector(worker, request)
    const { repairs, timeoutMs } = parseOptions(request)
    const stopController = new AbortController()
    reply.raw.once('close', () => stopController.abort())
    const properties = await worker.effectiveConfig(config)
    const connector = await requirePlugin(worker, properties)
    if (connector.verifier === undefined)
      throw new RestError(
        400,
        `Connector ${name} cannot be verified: ${properties['connector.class']} does not support it.`,
      )
    const foreignTopics = await topicsOfOtherSources(worker, name)
    const connection = await worker.connections.open(connector, properties)
    if (running >= MAX_CONCURRENT) {
      await connection[Symbol.asyncDispose]()
      throw new RestError(409, `This worker is running ${MAX_CONCURRENT} verifications. Retry when one completes.`)
    }
    const rest = (): string | null => {
      const target = worker.configs.get(name)?.target ?? 'DELETED'
      return target === 'STARTED' ? null : target.toLowerCase()
    }
    const isReconfigured = (): boolean => !isDeepStrictEqual(worker.configs.get(name)?.config ?? config, config)
    const { clients, registries } = connection
    const session = new Session({ signal: stopController.signal, timeoutMs, rest, isReconfigured })
    const answer = new PassThrough()
    const formatLine = (line: VerifyLine): string => `${JSON.stringify(line, hidden)}\n`
    // Redact only error texts. Row keys are user data, and could match a secret by coincidence.
    const hidden = (field: string, value: unknown): unknown =>
      field === 'reason' || field === 'error' ? worker.secrets.redact(String(value)) : value
    const sendProgress = (): void =>
      void (answer.writableNeedDrain || answer.write(formatLine({ progress: session.progress })))
    const timer = setInterval(sendProgress, PROGRESS_MS)
    const log = worker.log.child({ connector: name })
    const {
      offsets,
      config: { properties: workerProperties },
    } = worker
    running++
    sendProgress()
    void verify(connector, {
      name,
      properties,
      workerProperties,
      registries,
      offsets,
      foreignTopics,
      session,
      clients,
      log,
      repairs,
    })
      .then((report): VerifyLine => ({ report }))
      .catch((error: unknown): VerifyLine => ({ error: errorMessage(error) }))
      .then((line) => {
        running--
        clearInterval(timer)
        const result = 'report' in line ? line.report.result : stopController.signal.aborted ? 'canceled' : 'failed'
        log.info({ result, ...session.counts }, 'verification ended')
        answer.end(formatLine(line))
        return connection[Symbol.asyncDispose]()
      })
    return reply.type('application/x-ndjson').send(answer)
  })
}

async function topicsOfOtherSources(worker: RouteDeps['worker'], own: string): Promise<ReadonlyMap<string, string>> {
  const topics = new Map<string, string>()
  for (const name of worker.configs.names)
    if (name !== own && (await connectorType(worker, worker.configs.get(name)?.config ?? {})) !== 'sink')
      for (const topic of worker.statuses.topicsOf(name)) topics.set(topic, name)
  return topics
}

function parseOptions({ query }: FastifyRequest): { readonly repairs: boolean; readonly timeoutMs: number } {
  const { repair = 'false', timeout = String(TIMEOUT_SECONDS) } = query as Readonly<Record<string, string | undefined>>
  if (repair !== 'true' && repair !== 'false')
    throw new RestError(400, `repair must be true or false, not "${repair}".`)
  const seconds = Number(timeout)
  if (!(seconds > 0 && seconds <= MAX_TIMEOUT_SECONDS))
    throw new RestError(400, `timeout must be a number of seconds up to ${MAX_TIMEOUT_SECONDS}, not "${timeout}".`)
  return { repairs: repair === 'true', timeoutMs: seconds * 1000 }
}
