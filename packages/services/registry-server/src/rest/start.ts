import type { Server, ServerResponse } from 'node:http'
import { formatAddress, type Logger, MillraceError, isRetriable } from '@millrace/base'
import { DEFAULT_LIMITS, type Limits } from '../subjects/limits.ts'
import { type BrokenRecord, RegistryState } from '../subjects/state.ts'
import type { OpenRegistryLog, RegistryLog } from '../topic/registry-log.ts'
import { unrecordedIdsRecords } from '../subjects/records.ts'
import type { RegistryAccess } from './access.ts'
import { Requests } from './requests.ts'
import { createRestServer } from './rest-server.ts'
import type { ServerInfo } from './server-routes.ts'

/** The grace period for in-flight requests when a registry stops. */
const CLOSE_TIMEOUT_MS = 3_000

export interface RegistryOptions {
  /** Opens the log that stores the registry's records. */
  readonly topic: OpenRegistryLog
  readonly log: Logger
  readonly host: string
  /** The port to listen on, or 0 for any free port. */
  readonly port: number
  readonly info: ServerInfo
  readonly limits?: Partial<Limits>
  /** The access control, or null to disable authentication and authorization. */
  readonly access?: RegistryAccess | null
  /**
   * Returns false while the cluster rejects the registry's own credentials or permissions. The readiness probe then
   * fails.
   */
  readonly hasClusterAccess?: () => boolean
  /**
   * If true, the registry writes to its topic only in response to requests, and never on its own. Use this if the topic
   * may belong to another registry. Default: false.
   */
  readonly isPassive?: boolean
  /** A custom way to listen on `host` and `port`, for example with TLS. */
  readonly serve?: Serve
}

/**
 * Accepts connections for an HTTP server. The `certificateSubject` of a socket, if it has one, identifies the client.
 */
export type Serve = (server: Server, at: { readonly host: string; readonly port: number }) => Promise<Served>

export interface Served {
  readonly url: string
  /** Stops accepting connections. Closes the open connections when `answered` resolves, or at once if it is omitted. */
  close(answered?: Promise<void>): Promise<void>
}

export interface Registry {
  readonly url: string
  /** Records of the topic that could not be used. */
  readonly brokenRecords: readonly BrokenRecord[]
  /** Completes the in-flight requests, and accepts no others. */
  close(): Promise<void>
}

/** Starts a schema registry. It serves requests once it has read the topic. */
export async function startRegistry(options: RegistryOptions): Promise<Registry> {
  const { topic, log, host, port, info, limits, access = null, isPassive = false, serve } = options
  const state = new RegistryState((record) => log.warn({ ...record }, 'a record of the schema registry cannot be used'))
  const opened = await topic(state.apply, state.markBroken, state.restart, state.preview, state.idGaps.opened)
  const records = isPassive ? opened : reservingIds(opened, state, log)
  const requests = new Requests(state, records, { ...DEFAULT_LIMITS, ...limits })
  const server = createRestServer(requests, { info, log, access, hasClusterAccess: options.hasClusterAccess })
  const open = new OpenRequests(server.server)
  let bound: Served | null = null
  const close = async (): Promise<void> => {
    const answered = open.end(CLOSE_TIMEOUT_MS)
    if (bound === null) server.server.close()
    await bound?.close(answered)
    await answered
    await server.close()
    await records.close()
  }
  try {
    await server.ready()
    bound = serve === undefined ? null : await serve(server.server, { host, port })
    const url = bound?.url ?? (await server.listen({ host, port }))
    return { url, brokenRecords: state.broken, close }
  } catch (error) {
    await close()
    throw (error as NodeJS.ErrnoException).code === 'EADDRINUSE' ? portTaken({ host, port }, error) : error
  }
}

function portTaken(address: { readonly host: string; readonly port: number }, cause: unknown): MillraceError {
  const message = `The schema registry cannot listen on ${formatAddress(address)}, because the port is in use.`
  return new MillraceError('PORT_TAKEN', message, { cause, fix: 'Stop the other process, or choose another port.' })
}

/**
 * Wraps the log so that the IDs of schemas deleted by another registry are never reused, even after compaction removes
 * their records. Once the topic has been read, a background write records the highest IDs assigned so far.
 */
function reservingIds(records: RegistryLog, state: RegistryState, log: Logger): RegistryLog {
  /** The value of `state.restarts` when the IDs were last checked. */
  let checked: number | null = null
  const keep = (): void => {
    if (unrecordedIdsRecords(state).length === 0) return
    records
      .write(() => ({ records: unrecordedIdsRecords(state), answer: null }))
      .catch((error: unknown) => {
        if (isRetriable(error)) checked = null
        log.warn(
          { error },
          'the highest schema ids cannot be recorded, so compaction may free those of deleted schemas',
        )
      })
  }
  keep()
  return {
    current: async () => {
      await records.current()
      if (checked === state.restarts) return
      checked = state.restarts
      keep()
    },
    isMirrored: () => records.isMirrored(),
    write: (decide) => records.write(decide),
    close: () => records.close(),
  }
}

/** The in-flight requests of a server. */
class OpenRequests {
  private readonly responses = new Set<ServerResponse>()
  private isEnding = false
  private ended = (): void => {}

  constructor(server: Server) {
    server.prependListener('request', (_, response: ServerResponse) => {
      this.responses.add(response)
      if (this.isEnding) response.shouldKeepAlive = false
      response.once('close', () => {
        this.responses.delete(response)
        if (this.responses.size === 0) this.ended()
      })
    })
  }

  /** Waits up to `timeoutMs` for the in-flight requests. From now on, each response closes its connection. */
  async end(timeoutMs: number): Promise<void> {
    this.isEnding = true
    for (const response of this.responses) response.shouldKeepAlive = false
    if (this.responses.size === 0) return
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, timeoutMs)
      this.ended = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}
