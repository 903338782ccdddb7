import { exponentialBackoff, type Logger } from '@millrace/base'
import { currentSystem } from '@millrace/runtime'
import type { HttpResponse, HttpCaller } from '@millrace/server'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { MachineNode } from './machine-nodes.ts'

const MAIN = fileURLToPath(new URL('../main.js', import.meta.url))
/** The initial and maximum restart backoff. */
const BACKOFF_MS = { first: 1_000, max: 30_000 }
/** A process that has run for this long is considered healthy, and its restart backoff is reset. */
const STEADY_MS = 60_000
const REQUEST_TIMEOUT_MS = 4_000
const STOP_WAIT_MS = 60_000
const POLL_MS = 200

/** The response of a node's `/readyz`. */
interface NodeReadiness {
  readonly ready: boolean
  readonly reasons: readonly { readonly reason: string; readonly message: string }[]
  readonly stopBlockers?: NodeReadiness['reasons']
  readonly warnings: readonly { readonly reason: string; readonly message: string }[]
}

/** A request from the supervisor to a node's HTTP endpoint. `caller` is null for the supervisor's own requests. */
export interface NodeRequest {
  readonly id: number
  readonly path: string
  readonly caller: HttpCaller | null
}

/** A node's reply to the request with this ID. The response is null if the node has not started yet. */
export interface NodeReply {
  readonly id: number
  readonly response: NodeResponse | null
}

export interface NodeResponse extends HttpResponse {
  readonly body: readonly string[]
}

/**
 * The options for launching a node: the `millrace server` arguments that all nodes share, and the supervisor's logger.
 */
export interface LaunchOptions {
  /** The options for the Node.js executable. */
  readonly ofNode: readonly string[]
  readonly args: readonly string[]
  readonly log: Logger
}

/** One node in a process of its own. It is restarted whenever it exits unexpectedly. */
export class NodeProcess {
  node: MachineNode
  private readonly launch: LaunchOptions
  private child: ChildProcess | null = null
  private stopping = false
  private failures = 0
  private hasServed = false
  private readonly waiting = new Map<number, (response: NodeResponse | null) => void>()
  private lastRequestId = 0
  private readonly failedToStart: (code: number) => void

  /**
   * `failedToStart` is called if the process exits without ever having served requests, which indicates bad settings.
   */
  constructor(node: MachineNode, launch: LaunchOptions, failedToStart: (code: number) => void) {
    this.node = node
    this.launch = launch
    this.failedToStart = failedToStart
  }

  start(): void {
    const { id, overrides } = this.node
    this.stopping = false
    const settings = overrides.flatMap((setting) => ['--override', setting])
    // Open an IPC channel, so that the node stops cleanly if this process dies.
    const child = spawn(process.execPath, [...this.launch.ofNode, MAIN, 'server', ...this.launch.args, ...settings], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      ...currentSystem().background,
    })
    const startedMs = performance.now()
    this.child = child
    child.on('message', (message) => {
      const { id: requestId, response } = message as NodeReply
      this.waiting.get(requestId)?.(response)
    })
    child.once('exit', (code, signal) => {
      this.child = null
      for (const resolve of this.waiting.values()) resolve(null)
      if (!this.stopping) void this.scheduleRestart({ code, signal }, performance.now() - startedMs)
    })
    this.launch.log.info({ node: id, pid: child.pid }, 'node process started')
  }

  /** Stops the node cleanly. Resolves when its process has ended. */
  async stop(): Promise<void> {
    this.stopping = true
    const { child } = this
    if (child === null) return
    const ended = once(child, 'exit')
    if (child.connected) child.disconnect()
    await ended
  }

  kill(): void {
    this.stopping = true
    this.child?.kill('SIGKILL')
  }

  /**
   * Forwards a request to the node's HTTP endpoint over the IPC channel, so no extra credentials are needed. Returns
   * null on timeout.
   */
  async request(path: string, caller: HttpCaller | null): Promise<NodeResponse | null> {
    const { child } = this
    if (child === null || !child.connected) return null
    const id = ++this.lastRequestId
    let timeout: NodeJS.Timeout | undefined
    const response = await new Promise<NodeResponse | null>((resolve) => {
      this.waiting.set(id, resolve)
      timeout = setTimeout(() => resolve(null), REQUEST_TIMEOUT_MS)
      child.send({ id, path, caller } satisfies NodeRequest, (error) => {
        if (error !== null) resolve(null)
      })
    })
    clearTimeout(timeout)
    this.waiting.delete(id)
    return response
  }

  /** The readiness that the node reports. A node that does not respond is not ready. */
  async readiness(): Promise<NodeReadiness> {
    const response = await this.request('/readyz', null)
    if (response === null) {
      const message = this.child === null ? 'The process exited and will restart.' : 'The node does not respond.'
      return { ready: false, reasons: [{ reason: 'unreachable', message }], warnings: [] }
    }
    const readiness = JSON.parse(response.body.join('')) as NodeReadiness
    this.hasServed ||= readiness.ready
    return readiness
  }

  /**
   * Resolves with true once the node serves clients and its replicas are in sync, or with false if it is stopped first.
   */
  async becomesReady(): Promise<boolean> {
    while (!this.stopping) {
      if ((await this.readiness()).ready) return true
      await sleep(POLL_MS)
    }
    return false
  }

  /** Waits until the cluster can do without this node. Throws if it still cannot after a minute. */
  async awaitCanStop(): Promise<void> {
    const deadlineMs = performance.now() + STOP_WAIT_MS
    while (!this.stopping) {
      // A node that is not ready does not report the partitions that depend on it.
      const { reasons, stopBlockers = [] } = await this.readiness()
      const [blocker] = [...stopBlockers, ...reasons]
      if (blocker === undefined) return
      if (performance.now() >= deadlineMs) throw new Error(`Node ${this.node.id} cannot stop. ${blocker.message}`)
      await sleep(POLL_MS)
    }
  }

  private async scheduleRestart(end: { code: number | null; signal: string | null }, uptimeMs: number): Promise<void> {
    const { id } = this.node
    if (!this.hasServed && end.code !== null) return this.failedToStart(end.code)
    if (uptimeMs > STEADY_MS) this.failures = 0
    const backoffMs = exponentialBackoff(BACKOFF_MS, this.failures++)
    this.launch.log.error({ node: id, ...end, pauseMs: backoffMs }, 'a node process exited; restarting after a backoff')
    await sleep(backoffMs)
    if (!this.stopping && this.child === null) this.start()
  }
}
