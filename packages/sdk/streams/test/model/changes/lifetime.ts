// Checks that after any change, a program either matches the model or refuses to start. A seed generates the program
// and the operator's actions between its runs.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { Random } from '../random.ts'
import { Deployment, KEYS } from './deployment.ts'
import { Ledger, type Sent } from './ledger.ts'
import { type Change, Changes, INPUTS, NAMES, type Program, programAsText } from './programs.ts'

export interface Report {
  /** A log of the actions and their outcomes. */
  readonly story: string[]
  readonly faults: string[]
  /** The number of changes after which the application started. `refused` counts those after which it refused to. */
  accepted: number
  refused: number
}

const EVENTS = 3
const FIRST_TIME = 6_000_000
const BETWEEN_BATCHES_MS = 600_000
const REFUSAL = /would lose state|would be counted twice/

/**
 * Creates a cluster that consecutive seeds can share. Retention is disabled, because the records have timestamps in
 * 1970.
 */
export function clusterForChanges(): Promise<TestCluster> {
  return createTestCluster({
    properties: {
      'log.retention.ms': '-1',
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
    },
  })
}

export async function lifetimeOf(cluster: TestCluster, seed: number): Promise<Report> {
  const directory = await mkdtemp(join(tmpdir(), 'millrace-changes-'))
  try {
    await using deployment = new Deployment(cluster, `app${seed}`, directory)
    return await new Lifetime(deployment, new Random(seed)).live()
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** A failure that ends the scenario. */
class Fault extends Error {}

class Lifetime {
  private readonly report: Report = { story: [], faults: [], accepted: 0, refused: 0 }
  private readonly deployment: Deployment
  private readonly random: Random
  private readonly changes: Changes
  private readonly ledger = new Ledger()
  private readonly sent: Sent[] = []
  private program: Program
  /** The version that was started last, even if it was rolled back. */
  private stored: Program
  private time = FIRST_TIME
  /** Identifies the disk of the current worker. Except during a rollout, there is only one worker. */
  private disk = 0
  private disks = 0

  constructor(deployment: Deployment, random: Random) {
    this.deployment = deployment
    this.random = random
    this.changes = new Changes(random)
    this.program = this.changes.first()
    this.stored = this.program
  }

  async live(): Promise<Report> {
    const { deployment, report } = this
    report.story.push(programAsText(this.program))
    try {
      await deployment.create()
      await this.resume()
      await this.work()
      await deployment.forgetUsers()
      for (let left = EVENTS; left > 0; left--) {
        await this.random.pick([() => this.replace(), () => this.rollOut(), () => this.changeOffsets()])()
        await this.work({ isLast: left === 1 })
      }
      report.faults.push(...this.ledger.faultsOf(await deployment.results(), this.program))
    } catch (error) {
      if (!(error instanceof Fault)) throw error
      report.faults.push(error.message)
    }
    return report
  }

  /** Stops the worker, and starts the next version. */
  private async replace(): Promise<void> {
    const change = this.changes.next(this.program)
    await this.deployment.stop()
    this.report.story.push(`${change.kind}, after a stop, ${this.chooseDisk()}: ${programAsText(change.program)}`)
    if (await this.deploy(change, this.disk)) this.program = change.program
    else await this.resume()
  }

  /** Runs both versions side by side, then either completes the upgrade or rolls it back. */
  private async rollOut(): Promise<void> {
    const { deployment, report } = this
    const change = this.changes.next(this.program)
    const isTakenBack = this.random.chance(0.5)
    report.story.push(
      `${change.kind}, side by side${isTakenBack ? ', taken back' : ''}: ${programAsText(change.program)}`,
    )
    const first = deployment.running
    const [newDisk, oldDisk] = [++this.disks, ++this.disks]
    if (!(await this.deploy(change, newDisk))) return
    const next = deployment.running.slice(-1)
    const old = await this.start(this.program, { disk: oldDisk, dropState: [] })
    if (old !== null) throw new Fault(`a worker of the old version is refused: ${old.message}`)
    await this.settle()
    await deployment.stop(first)
    await this.work()
    await deployment.stop(isTakenBack ? next : deployment.running.slice(-1))
    this.disk = isTakenBack ? oldDisk : newDisk
    if (isTakenBack && !this.isRefused(await deployment.settle())) return
    this.program = change.program
    if (!isTakenBack) return
    // Follow the advice in the error message.
    await deployment.stop()
    await this.resume()
  }

  /** Stops the worker, tampers with its group's offsets, and restarts it. */
  private async changeOffsets(): Promise<void> {
    const { deployment, report } = this
    await deployment.stop()
    const how = this.random.pick(['set to where they were', 'reset to the beginning', 'expired'] as const)
    report.story.push(`offsets ${how}, ${this.chooseDisk()}`)
    const before = await deployment.offsets()
    const isInput = (topic: string): boolean => INPUTS.some((input) => topic.endsWith(`.${input}`))
    if (how === 'expired') await deployment.expireOffsets()
    else if (how === 'set to where they were') await deployment.setOffsets(before)
    else
      await deployment.setOffsets(
        before.filter(({ topic }) => isInput(topic)).map((commit) => ({ ...commit, offset: 0 })),
      )
    if (how !== 'set to where they were') this.ledger.repeat(this.sent, this.program)
    await this.resume()
    await this.send()
    const error = await deployment.settle()
    if (!this.isRefused(error)) return void report.accepted++
    if (how === 'set to where they were') throw new Fault(`nothing has changed, but: ${error?.message}`)
    // Restore the earlier offsets, as the error message advises. Skip the partitions that have caught up in the
    // meantime.
    await deployment.stop()
    const now = await deployment.offsets()
    const isBehind = ({ topic, partition, offset }: (typeof before)[number]): boolean =>
      now.every((commit) => commit.topic !== topic || commit.partition !== partition || commit.offset < offset)
    await deployment.setOffsets(before.filter(isBehind))
    await this.resume()
  }

  /** Starts a worker of the next version. Returns whether it was accepted. */
  private async deploy({ kind, program, isSafe }: Change, disk: number): Promise<boolean> {
    const forgets = (kind === 'remove' || kind === 'rename') && this.random.chance(0.25)
    const mustGoOn = isSafe && !forgets && this.stored === this.program
    const error = await this.start(program, { disk, dropState: forgets ? [] : givenUpBy(program) })
    if (!this.isRefused(error)) return ++this.report.accepted > 0
    if (mustGoOn) throw new Fault(`a safe change is refused: ${error?.message}`)
    return false
  }

  /** Starts the version that ran last. */
  private async resume(): Promise<void> {
    const error = await this.start(this.program, { disk: this.disk, dropState: givenUpBy(this.program) })
    if (error !== null) throw new Fault(`the program that ran last is refused: ${error.message}`)
  }

  private async start(program: Program, options: Parameters<Deployment['start']>[1]): Promise<Error | null> {
    const isRestart = program === this.program && this.deployment.running.length > 0
    try {
      await this.deployment.start(program, options)
      if (!isRestart) this.stored = program
      return null
    } catch (error) {
      return error as Error
    }
  }

  private isRefused(error: Error | null): boolean {
    if (error === null) return false
    if (!REFUSAL.test(error.message)) throw new Fault(error.message)
    this.report.story.push(`  refused: ${error.message.replaceAll('\n', ' ')}`)
    this.report.refused++
    return true
  }

  private chooseDisk(): string {
    if (this.random.chance(0.5)) return 'on the same disk'
    this.disk = ++this.disks
    return 'on another disk'
  }

  /**
   * Sends a round of records, and waits until they are processed. After the last round, it sends extra records with
   * later timestamps to close the open windows.
   */
  private async work({ isLast = false } = {}): Promise<void> {
    await this.settle()
    await this.send()
    await this.settle()
    if (!isLast) return
    await this.send({ isOutside: true })
    await this.settle()
  }

  private async settle(): Promise<void> {
    const error = await this.deployment.settle()
    if (error !== null) throw new Fault(error.message)
  }

  /** Sends a record for each input and key, preceded by a late record whose window closed long ago. */
  private async send({ isOutside = false } = {}): Promise<void> {
    const { deployment, sent } = this
    const times = this.time > FIRST_TIME + BETWEEN_BATCHES_MS ? [FIRST_TIME, this.time] : [this.time]
    const records = times
      .flatMap((timestamp) => INPUTS.flatMap((input) => KEYS.map((key) => ({ input, key, timestamp }))))
      .map((record, at): Sent => ({
        ...record,
        id: sent.length + at,
        isOutside: isOutside || record.timestamp < this.time,
      }))
    this.time += BETWEEN_BATCHES_MS
    sent.push(...records)
    for (const record of records)
      this.ledger.add(
        record,
        deployment.running.map(({ program }) => program),
      )
    await deployment.send(records)
  }
}

function givenUpBy(program: Program): string[] {
  return NAMES.filter((name) => program.every((step) => step.name !== name))
}
