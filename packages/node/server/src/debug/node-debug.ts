import { availableParallelism, loadavg, release, totalmem } from 'node:os'
import { COMMIT, durationText, ErrorCode, MillraceError, VERSION, type World } from '@millrace/base'
import type { NodeLogging, NodeDebugReport } from '@millrace/client'
import { type Debug, RequestLog } from '@millrace/kafka-api'
import type { ClusterImage } from '@millrace/metadata'
import type { DebugNodeRequest, DebugNodeResponse } from '@millrace/protocol'
import { LOG_LEVELS, LOGGERS, parseLogLevel } from '@millrace/settings'
import { NodeResponseError } from '../cluster/node-request.ts'
import type { Readiness } from '../http/health.ts'
import { type HttpResponse, problem } from '../http/routes.ts'
import type { NodeConfig } from '../node-config.ts'
import { CpuProfiler } from './cpu-profiler.ts'
import type { NodeLog } from './node-log.ts'
import { shareableSettings } from './shareable-settings.ts'

/** The path prefix for relayed requests, available only to other nodes. The request follows as Base64-encoded JSON. */
const RELAY_PATH = '/debug/'
const MAX_PROFILE_MS = 60_000
const MAX_REQUEST_LOG_MS = 3_600_000

export interface NodeDebugDeps {
  readonly world: World
  readonly config: NodeConfig
  readonly log: NodeLog
  readonly image: () => ClusterImage
  /** Reads a path of this node's HTTP endpoint. */
  readonly readOwn: (path: string) => Promise<HttpResponse>
  /** Fetches a path from another node's HTTP endpoint, over an inter-node connection. */
  readonly readOther: (node: number, path: string) => Promise<string>
}

/** Serves requests from `millrace log` and `millrace debug bundle`. A broker has already authorized each request. */
export class NodeDebug implements Debug {
  readonly log: NodeLog
  readonly requestLog: RequestLog
  private readonly deps: NodeDebugDeps
  private readonly profiler: CpuProfiler

  constructor(deps: NodeDebugDeps) {
    const { world, log } = deps
    this.deps = deps
    this.log = log
    const logsAllClients = (): boolean => log.level('requests') === 'debug'
    this.requestLog = new RequestLog({ clock: world.clock, log: log.unfiltered(), logsAllClients })
    this.profiler = new CpuProfiler(world.timers)
  }

  async serve(request: DebugNodeRequest): Promise<DebugNodeResponse> {
    try {
      const isOwn = request.nodeId === this.deps.config.nodeId
      const result = isOwn ? JSON.stringify(await this.run(request)) : await this.relay(request)
      return { errorCode: ErrorCode.NONE, errorMessage: null, result: Buffer.from(result) }
    } catch (error) {
      if (!(error instanceof MillraceError)) throw error
      const errorCode = error.code === 'UNREACHABLE' ? ErrorCode.BROKER_NOT_AVAILABLE : ErrorCode.INVALID_REQUEST
      const isOld = error instanceof NodeResponseError && error.status === 404
      const result = new Uint8Array(0)
      return { errorCode: isOld ? ErrorCode.UNSUPPORTED_VERSION : errorCode, errorMessage: error.message, result }
    }
  }

  /**
   * Serves an HTTP request from another node: either a relayed debug request or an ordinary request to the HTTP
   * endpoint.
   */
  async serveNode(path: string): Promise<HttpResponse> {
    if (!path.startsWith(RELAY_PATH)) return this.deps.readOwn(path)
    const request = JSON.parse(Buffer.from(path.slice(RELAY_PATH.length), 'base64url').toString()) as DebugNodeRequest
    const { nodeId } = this.deps.config
    if (request.nodeId !== nodeId) return problem(400, 'INVALID_REQUEST', `its address now belongs to node ${nodeId}`)
    const { errorMessage, result } = await this.serve(request)
    if (errorMessage !== null) return problem(400, 'INVALID_REQUEST', errorMessage)
    return { status: 200, type: 'application/json', body: [new TextDecoder().decode(result)] }
  }

  stop(): void {
    this.profiler.stop()
  }

  private relay(request: DebugNodeRequest): Promise<string> {
    return this.deps.readOther(request.nodeId, RELAY_PATH + Buffer.from(JSON.stringify(request)).toString('base64url'))
  }

  private async run(request: DebugNodeRequest): Promise<unknown> {
    switch (request.action) {
      case 'logging':
        return this.logging()
      case 'set-level':
        this.setLevel(request)
        return this.logging()
      case 'log-requests':
        this.requestLog.follow(request.name, checkedDuration(request, MAX_REQUEST_LOG_MS))
        return this.logging()
      case 'report':
        return this.report()
      case 'metrics':
        return this.readText('/metrics')
      case 'start-profile':
        await this.profiler.start(checkedDuration(request, MAX_PROFILE_MS))
        return null
      case 'profile':
        return this.profiler.profile()
      default:
        throw refusal(`this release does not know the action "${request.action.slice(0, 50)}"; upgrade the node`)
    }
  }

  private setLevel({ name, level: text }: DebugNodeRequest): void {
    const logger = LOGGERS.find((candidate) => candidate === name)
    if (logger === undefined) throw refusal(`the logger must be one of ${LOGGERS.join(', ')}`)
    const level = text === null ? null : parseLogLevel(text)
    if (text !== null && level === null) throw refusal(`the level must be one of ${LOG_LEVELS.join(', ')}`)
    this.log.setLevel(logger, level)
  }

  private logging(): NodeLogging {
    const levels = Object.fromEntries(LOGGERS.map((name) => [name, this.log.level(name)]))
    return { levels, clients: this.requestLog.followed() }
  }

  private async report(): Promise<NodeDebugReport> {
    const { config, image } = this.deps
    const stored = (name: string) => shareableSettings(image().configs({ kind: 'broker', name }))
    return {
      status: { ...processFacts(), ...(await this.readiness()), logging: this.logging() },
      settings: {
        static: shareableSettings(config.properties),
        cluster: stored(''),
        broker: stored(`${config.nodeId}`),
      },
      activity: config.broker ? (JSON.parse(await this.readText('/activity')) as object) : null,
      log: this.log.recent(),
    }
  }

  /** Returns the node's readiness without the message texts, which could quote errors with sensitive data. */
  private async readiness(): Promise<object> {
    const { ready, reasons, warnings } = JSON.parse(await this.readText('/readyz')) as Readiness
    return { ready, reasons: reasons.map(({ reason }) => reason), warnings: warnings.map(({ reason }) => reason) }
  }

  private async readText(path: string): Promise<string> {
    return [...(await this.deps.readOwn(path)).body].join('')
  }
}

function processFacts(): object {
  return {
    version: VERSION,
    commit: COMMIT,
    nodejs: process.version,
    system: `${process.platform} ${release()} ${process.arch}`,
    cores: availableParallelism(),
    loadAverage: loadavg(),
    machineMemoryBytes: totalmem(),
    memoryBytes: process.memoryUsage(),
    uptimeSeconds: Math.round(process.uptime()),
  }
}

function checkedDuration({ durationMs }: DebugNodeRequest, maxMs: number): number {
  if (durationMs >= 0 && durationMs <= maxMs) return durationMs
  throw refusal(`the duration must be at most ${durationText(maxMs)}`)
}

function refusal(message: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', message)
}
