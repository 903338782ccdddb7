import type { World } from '@millrace/base'
import { currentSystem } from '@millrace/runtime'
import type { HttpResponse, HttpCaller } from '@millrace/server'
import { Restarter } from '@millrace/server/services'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { MachineNode } from './machine-nodes.ts'

const MAIN = fileURLToPath(new URL('../main.js', import.meta.url))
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

/** What all nodes of a supervisor share, such as their `millrace server` arguments. */
export interface LaunchOptions {
  /** The options for the Node.js executable. */
  readonly ofNode: readonly string[]
  readonly args: readonly string[]
  readonly world: Pick<World, 'clock' | 'timers' | 'log'>
}

/** One node in a process of its own. It is restarted whenever it exits unexpectedly. */
export class NodeProcess {
  node: MachineNode
  private readonly launch: LaunchOptions
  private readonly restarter: Restarter
  private child: ChildProcess | null = null
  private stopping = false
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
    this.restarter = new Restarter(launch.world, () => this.spawn())
    this.failedToStart = failedToStart
  }

  start(): void {
    this.stopping = false
    this.restarter.start()
  }

  private spawn(): void {
    const { id, overrides } = this.node
    const settings = overrides.flatMap((setting) => ['--override', setting])
    // Open an IPC channel, so that the node stops cleanly if this process dies.
    const child = spawn(process.execPath, [...this.launch.ofNode, MAIN, 'server', ...this.launch.args, ...settings], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      ...currentSystem().background,
    })
    this.child = child
    child.on('message', (message) => {
      const { id: requestId, response } = message as NodeReply
      this.waiting.get(requestId)?.(response)
    })
    child.once('exit', (code, signal) => {
      this.child = null
      for (const resolve of this.waiting.values()) resolve(null)
      if (!this.stopping) this.restart({ code, signal })
    })
    this.launch.world.log.info({ node: id, pid: child.pid }, 'node process started')
  }

  /** Stops the node cleanly. Resolves when its process has ended. */
  async stop(): Promise<void> {
    this.stopping = true
    this.restarter.cancel()
    const { child } = this
    if (child === null) return
    const ended = once(child, 'exit')
    if (child.connected) child.disconnect()
    await ended
  }

  kill(): void {
    this.stopping = true
    this.restarter.cancel()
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

  private restart(end: { code: number | null; signal: string | null }): void {
    if (!this.hasServed && end.code !== null) return this.failedToStart(end.code)
    const fields = { node: this.node.id, ...end, pauseMs: this.restarter.restart() }
    this.launch.world.log.error(fields, 'a node process exited; restarting after a backoff')
  }
}
