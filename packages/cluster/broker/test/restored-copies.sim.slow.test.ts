import type { DiskCopy } from '@millrace/sim-world'
import { describe, expect, inject, it } from 'vitest'
import { BROKERS, VirtualPartition } from './virtual-partition.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 4 * inject('depth') }, (_, at) => FIRST + at)
/** Run two outages, to check that data loss accepted in the first does not affect the second. */
const OUTAGES = 2

interface Backup {
  readonly disk: DiskCopy
  readonly keys: readonly string[]
}

/**
 * Simulates outages in which all brokers of a partition stop. Some of them then restart from disk backups that were
 * taken while they were running.
 */
class Outages {
  readonly partition: VirtualPartition
  readonly trace: string[] = []
  private keys: readonly string[] = []
  private written = 0

  constructor(partition: VirtualPartition) {
    this.partition = partition
  }

  /** Causes an outage, and returns the records of the most complete surviving replica. */
  async strike(): Promise<readonly string[]> {
    const { partition } = this
    const restored = this.shuffled().slice(0, 1 + this.below(3))
    const backups = new Map<number, Backup>()
    for (const id of restored) {
      await this.write()
      backups.set(id, { disk: partition.cluster.backup(id), keys: this.keys })
    }
    await this.write()
    // A restored disk can be detected only after a clean shutdown, either of its own broker or of an intact one. The
    // first saves the disk's final generation number, and the second saves the high watermark. So kill either the
    // brokers to be restored or the intact ones, but never both.
    const killed =
      restored.length === BROKERS.length ? 'none' : (['none', 'intact', 'restored'] as const)[this.below(3)]
    for (const id of this.shuffled()) await this.stop(id, killed === (backups.has(id) ? 'restored' : 'intact'))
    for (const { disk } of backups.values()) disk.restore()
    this.trace.push(`restore ${restored.join()}`)
    // Never wipe the last leader's disk, or the partition would wait for an operator.
    const [oldest = -1] = restored
    if (restored.length > 1 && !partition.image.lastKnownElr.includes(oldest) && this.below(3) === 0) {
      partition.cluster.wipe(oldest)
      this.trace.push(`wipe ${oldest}`)
    }
    return restored.length === BROKERS.length ? ([...backups.values()].at(-1) as Backup).keys : this.keys
  }

  /** Starts the brokers in random order, mixed with restarts, controller disconnects and writes. */
  async recover(): Promise<readonly string[]> {
    const { partition } = this
    const { cluster } = partition
    for (const id of this.shuffled()) {
      await this.start(id)
      for (let left = this.below(4); left > 0; left--) await this.disturb()
    }
    await partition.inSync()
    await cluster.pass(1500)
    await partition.inSync()
    this.keys = await partition.keys(partition.image.leader)
    return this.keys
  }

  private async disturb(): Promise<void> {
    const { cluster } = this.partition
    const id = cluster.running[this.below(cluster.running.length)] as number
    const what = this.below(5)
    if (what === 0) cluster.controller.dropAll()
    else if (what < 3) this.trace.push(`write: ${await this.partition.put(`meanwhile ${this.written++}`, '')}`)
    else {
      await this.stop(id, what === 3)
      await this.start(id)
    }
  }

  private async start(id: number): Promise<void> {
    this.partition.cluster.start(id)
    await this.partition.cluster.pass([30, 300, 1500][this.below(3)] as number)
    this.trace.push(`start ${id}, leader ${this.partition.image.leader}`)
  }

  private async stop(id: number, isKilled: boolean): Promise<void> {
    this.trace.push(`${isKilled ? 'kill' : 'stop'} ${id}`)
    if (isKilled) this.partition.cluster.kill(id)
    else await this.partition.cluster.stop(id)
  }

  private async write(): Promise<void> {
    const key = String(this.written++)
    if (!(await this.partition.put(key, ''))) throw new Error(`${key} was not written`)
    await this.partition.inSync()
    this.keys = [...this.keys, key]
  }

  private below(bound: number): number {
    return this.partition.cluster.random.below(bound)
  }

  private shuffled(): readonly number[] {
    const left = [...BROKERS]
    return BROKERS.flatMap(() => left.splice(this.below(left.length), 1))
  }
}

describe('a partition whose brokers were restored from backups', () => {
  it.each(SEEDS)('comes back with the best copy, in any order of starts (seed %i)', async (seed) => {
    const configs = { 'min.insync.replicas': String(1 + (seed % 2)) }
    const outages = new Outages(await VirtualPartition.created(`restored ${seed}`, configs))
    try {
      for (let outage = 0; outage < OUTAGES; outage++) {
        const best = await outages.strike()
        const found = await outages.recover()
        expect(found.slice(0, best.length)).toEqual(best)
        for (const id of BROKERS) expect(await outages.partition.keys(id)).toEqual(found)
      }
    } catch (error) {
      throw new Error(`seed ${seed}: ${outages.trace.join('; ')}`, { cause: error })
    }
  })
})
