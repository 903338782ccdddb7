import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Draw } from '@millrace/base'
import type { Cluster } from '@millrace/chaos'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { CLI } from '../../harness/cluster/node-program.ts'

const POLL_INTERVAL_MS = 500
const LONGEST_MS = 900_000

export interface CommandsDeps {
  readonly source: Cluster
  readonly target: Cluster
  /** The file of client settings for the source. */
  readonly from: string
  /** The random source that decides when brokers and commands are killed, or null to disable kills. */
  readonly kills: Draw | null
  readonly say: (text: string) => void
}

export interface CommandResult {
  readonly code: number | null
  readonly stdout: string
}

/** Runs the manual's commands, optionally killing them and the brokers at random. */
export class Commands {
  private readonly deps: CommandsDeps
  private isKilling = false
  /** The commands that were interrupted since the kills began. */
  private cut: string[] = []
  private lastSaid = ''

  constructor(deps: CommandsDeps) {
    this.deps = deps
  }

  /**
   * Runs `millrace` with these arguments. While kills are enabled, the command may be killed and rerun: always the
   * first time that this command is used, and at random later.
   */
  async run(...args: readonly string[]): Promise<CommandResult> {
    const { target, from, kills, say } = this.deps
    const env = { ...process.env, MILLRACE_MIGRATE_FROM: from, MILLRACE_BOOTSTRAP: target.bootstrap.join() }
    const name = args.join(' ')
    for (;;) {
      const child = spawn(process.execPath, [CLI, ...args], { env })
      let [stdout, stderr] = ['', '']
      child.stdout.on('data', (chunk: Buffer) => (stdout += chunk.toString()))
      child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()))
      const isDoomed = kills !== null && this.isKilling && (!this.cut.includes(name) || kills.chance(30))
      const timer = isDoomed ? setTimeout(() => child.kill('SIGKILL'), kills.between(500, 4_000)) : undefined
      const [code, signal] = (await once(child, 'close')) as [number | null, string | null]
      clearTimeout(timer)
      if (signal === null) {
        const text = `millrace ${name}: ${(stdout || stderr).trim().split('\n').slice(0, 8).join(' | ')}`
        if (!args.includes('--json') && text !== this.lastSaid) say((this.lastSaid = text))
        return { code, stdout }
      }
      if (!isDoomed) throw new Error(`millrace ${name} ended with ${signal}: ${stderr}`)
      this.cut.push(name)
    }
  }

  /** Retries a command until it succeeds. */
  async repeat(...args: readonly string[]): Promise<void> {
    await until(`millrace ${args.join(' ')} ends well`, async () => (await this.run(...args)).code === 0)
  }

  /**
   * Runs `step` while repeatedly killing and restarting brokers in both clusters, at least once per cluster. Resolves
   * when all brokers are running again.
   */
  async underKills(what: string, step: () => Promise<void>): Promise<void> {
    const { source, target, kills, say } = this.deps
    if (kills === null) return step()
    this.isKilling = true
    this.cut = []
    const [theirs, own] = await Promise.all([
      this.kill(source, kills),
      this.kill(target, kills),
      step().finally(() => (this.isKilling = false)),
    ])
    say(`killed during ${what}: ${theirs} brokers of Kafka, ${own} of Millrace, ${this.cut.length} commands`)
  }

  private async kill(cluster: Cluster, draw: Draw): Promise<number> {
    let killed = 0
    await sleep(draw.between(500, 3_000))
    while (this.isKilling) {
      const node = draw.pick(cluster.nodes)
      await node.kill('SIGKILL')
      killed++
      await sleep(draw.between(100, 2_000))
      await node.start()
      // Wait longer after each kill, so that the step eventually succeeds. Promoting a mirror topic needs stable
      // leaders for several seconds, or longer on a slow machine.
      for (let looks = killed * draw.between(20, 60); looks > 0 && this.isKilling; looks--)
        await sleep(POLL_INTERVAL_MS)
    }
    return killed
  }
}

/** Polls until the condition holds, ignoring errors. Throws on timeout. */
export async function until(
  what: string,
  poll: () => boolean | Promise<boolean>,
  longestMs = LONGEST_MS,
): Promise<void> {
  await waitFor(what, longestMs, async () => (await poll()) || null, POLL_INTERVAL_MS)
}
