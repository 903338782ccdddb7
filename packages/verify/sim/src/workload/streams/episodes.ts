import { ProduceApi } from '@millrace/protocol'
import type { ClientProcess } from '../programs/client-process.ts'
import { BUCKET_URL } from '../restores/site-operator.ts'
import type { EpisodeDeps } from './episode-deps.ts'
import { Losses } from './losses.ts'
import { type Episode, PRICES, type WorkerFault } from './plan.ts'
import type { WorkerMachine } from './worker-machine.ts'
import { isStream } from './writer.ts'

/** The position of the API key in a request, after the length prefix. */
const API_KEY_AT = 4
const TWO_DAYS_MS = 2 * 86_400_000
const QUICK_COMPACTION = {
  'min.compaction.lag.ms': '0',
  'segment.ms': '1',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '0',
}

/**
 * Plays episodes: the faults and changes that a running application goes through. An episode can begin while the
 * application is still recovering from the previous episode.
 */
export class Episodes {
  private readonly deps: EpisodeDeps
  private readonly losses: Losses

  constructor(deps: EpisodeDeps) {
    this.deps = deps
    this.losses = new Losses(deps, (rounds) => this.write(rounds))
  }

  async play(episode: Episode): Promise<void> {
    const { site, draw, machines, brokers } = this.deps
    const machine = draw.pick(machines)
    site.trace('nemesis', `begins the episode ${episode}`)
    switch (episode) {
      case 'kill-broker':
        return this.interrupt(machine, async () => brokers.killOne(draw.around(1_500)))
      case 'power-cut-of-brokers':
        return this.interrupt(machine, async () => brokers.cutPower(draw.around(1_500)))
      case 'kill-during-restore':
        return this.killDuringRestore(machine)
      case 'cut-during-commit':
        return this.cutDuringCommit()
      case 'upgrade':
        return this.upgrade()
      case 'outage':
        return this.outage()
      case 'restore':
        return this.restore(draw.chance(50) ? machine : null)
      case 'grow-input':
        return this.growInput()
      case 'grow-global':
        return this.growGlobalWhileFollowed(machine)
      case 'grow-global-during-load':
        return this.growGlobalDuringLoad(machine)
      case 'recreate-global':
        return this.recreateGlobal()
      case 'cut-for-days':
        return this.cutForDays(machine)
      case 'undelete':
        return this.losses.undelete(machine)
      case 'undelete-global':
        return this.losses.undeleteGlobal(machine)
      case 'undelete-after-creation':
      case 'undelete-after-restart':
        return this.losses.replaceInternalTopic('changelog', { restarts: episode === 'undelete-after-restart' })
      case 'undelete-repartition':
        return this.losses.replaceInternalTopic('repartition', { restarts: true })
      case 'full-disk':
        return this.losses.fillDisk(machine)
      case 'return-after-weeks':
        return this.losses.returnAfterWeeks(machine)
      default:
        return this.interrupt(machine, () => this.disturb(machine, episode))
    }
  }

  async write(rounds: number): Promise<void> {
    const { writer, process, draw } = this.deps
    for (let round = 0; round < rounds; round++) {
      await process.sleep(draw.around(500))
      await writer.send(writer.drawRound())
    }
  }

  /**
   * Injects a fault just after a round of records, or just after a task or standby writes to disk. A fault at a random
   * time would rarely hit the few milliseconds of a commit or restore.
   */
  private async interrupt(machine: WorkerMachine, fault: () => Promise<void>): Promise<void> {
    const { draw, process, plan } = this.deps
    await this.write(2)
    const inject = async (): Promise<void> => {
      if (plan.theme !== 'standbys' && draw.chance(50)) await process.sleep(draw.between(0, 25))
      else {
        const counts = (task: string): boolean =>
          plan.theme !== 'standbys' || machine.worker?.tasks.every(({ id }) => id !== task) === true
        await Promise.race([machine.afterWrites(draw.between(1, 3), counts), process.sleep(2_000)])
        await process.sleep(draw.between(0, 1))
      }
      await fault()
    }
    await Promise.all([inject(), this.write(2)])
  }

  private async disturb(machine: WorkerMachine, fault: WorkerFault): Promise<void> {
    const { site, draw, process, machines, judge, plan } = this.deps
    const forMs = draw.chance(50) ? draw.between(0, 1_000) : plan.sessionTimeoutMs + draw.between(-500, 3_000)
    site.trace('nemesis', `${fault} of ${machine.host} for ${forMs} ms`)
    let end = (): void => machines.forEach((other) => other.start())
    if (fault === 'pause') end = this.pause(machine)
    else if (fault === 'cut') end = site.cut(machine.host)
    else if (fault === 'kill') machine.kill()
    else if (fault === 'wipe' || fault === 'power-cut') {
      for (const other of machines) if (other.disk === machine.disk) other.kill()
      const [from, percent] = [draw.between(0, 6), draw.pick([20, 50, 100])]
      if (fault === 'wipe') machine.disk.wipe()
      else machine.disk.powerCut((write) => write >= from && draw.chance(percent))
    } else {
      machine.close(fault === 'stop' ? 'worker' : 'client')
      await judge.stopped([machine])
    }
    await process.sleep(forMs)
    end()
  }

  private async killDuringRestore(machine: WorkerMachine): Promise<void> {
    const { draw, process } = this.deps
    await this.interrupt(machine, () => this.disturb(machine, 'wipe'))
    await Promise.race([
      machine.afterWrites(draw.between(1, 12), (database) => !database.startsWith('global')),
      process.sleep(6_000),
    ])
    await process.sleep(0)
    await this.disturb(machine, draw.pick(['kill', 'power-cut', 'close-client']))
  }

  /** Delays a worker's Produce request until the task's next owner has written newer results. */
  private async cutDuringCommit(): Promise<void> {
    const { site, process, judge, plan, client, machines } = this.deps
    await judge.settle()
    const [output] = await client.admin.describeTopics(['out'])
    const topicId = Buffer.from(output?.topicId ?? '', 'base64url')
    const cuts: (() => void)[] = []
    const workers = machines.map(({ host, process: worker }) => ({ host, worker: worker as ClientProcess }))
    for (const { host, worker } of workers)
      worker.onRequest = (parts) => {
        const request = Buffer.concat(parts)
        const hasResults = request.readInt16BE(API_KEY_AT) === ProduceApi.key && request.includes(topicId)
        if (hasResults && cuts.length === 0) cuts.push(site.cut(host))
      }
    await this.write(8)
    for (const { worker } of workers) worker.onRequest = null
    await process.sleep(2 * plan.sessionTimeoutMs)
    for (const heal of cuts) heal()
    await judge.settle()
    // Check the results now, because later records could hide that a result was wrongly overwritten. Only at-least-once
    // programs can be checked this early, since they have no windows that must close first.
    if (plan.guarantee === 'atLeastOnce') await process.sleep(2_000).then(() => judge.resultsAgree())
  }

  /** Performs a rolling upgrade to the next version of the program. */
  private async upgrade(): Promise<void> {
    const { program, machines, draw, judge } = this.deps
    await judge.started()
    program.upgrade()
    for (const machine of machines) {
      await this.interrupt(machine, () => this.disturb(machine, draw.pick(['stop', 'stop', 'kill', 'wipe'])))
      await judge.started()
    }
  }

  private pause({ process }: WorkerMachine): () => void {
    const { schedule } = this.deps.site.env
    const { incarnation } = process as ClientProcess
    schedule.pause(incarnation)
    return () => schedule.resume(incarnation)
  }

  /**
   * Takes the brokers down for longer than the `idle` timeout. Afterwards, one producer flushes its buffer much later
   * than the others.
   */
  private async outage(): Promise<void> {
    const { writer, brokers, draw, process, plan } = this.deps
    await this.write(4)
    await process.sleep(draw.between(0, 500))
    brokers.cutPower(plan.idleMs + draw.between(-2_000, 4_000))
    const buffered = Array.from({ length: 8 }, () => writer.drawRound()).flat()
    const delayed = buffered.filter(({ topic, partition }) => isStream(topic) && partition === 1)
    await writer.send(buffered.filter((record) => !delayed.includes(record)))
    await process.sleep(plan.idleMs / 2)
    await writer.send(delayed)
  }

  /**
   * Restores the cluster from a restore point while the workers keep running, so the workers' state and snapshots are
   * ahead of the restored topics. The `absent` worker is stopped, and returns only after the changelogs have grown past
   * the offsets in its local state.
   */
  private async restore(absent: WorkerMachine | null): Promise<void> {
    const { client, writer, brokers, draw, process, judge, plan } = this.deps
    await judge.settle()
    await this.write(2)
    await process.sleep(draw.between(0, 20))
    const { takenAt } = await client.admin.backUpCluster()
    await (plan.episodes.includes('upgrade') ? this.upgrade() : this.write(3))
    await process.sleep(draw.between(0, 20))
    await writer.reconnect()
    absent?.kill()
    brokers.replace()
    await judge.eventually('restore-ends', () =>
      client.admin.restoreCluster(BUCKET_URL, { at: takenAt }).then(() => null),
    )
    if (absent !== null) await this.write(12)
    absent?.start()
  }

  /**
   * Adds an input partition. Further writes wait until the workers have discovered the new partition, because an
   * undiscovered partition does not hold back the watermark.
   */
  private async growInput(): Promise<void> {
    const { writer, draw, judge } = this.deps
    const topic = draw.pick(writer.topics.filter(isStream))
    await writer.grow(topic)
    const round = writer.drawRound()
    const first = round.filter(
      ({ topic: other, partition }) => other === 'versions' || (other === topic && partition > 1),
    )
    await writer.send(first)
    await judge.settle()
    await writer.send(round.filter((record) => !first.includes(record)))
  }

  /**
   * Adds a partition to the global table's topic. Values are written before and after, so a key can have an old value
   * in one partition and a newer value in another. Sometimes the last producer does not know the new partition yet.
   */
  private async growGlobal(): Promise<void> {
    const { writer, draw } = this.deps
    const former = writer.drawPrices()
    await writer.send(former)
    await writer.grow(PRICES)
    await writer.send(writer.drawPrices())
    if (draw.chance(50))
      await writer.send(writer.drawPrices().map((record, at) => ({ ...record, partition: former[at]?.partition ?? 0 })))
  }

  /**
   * Adds a partition to the global table's topic while a worker is paused. Values are written before and after the
   * change, and the worker fetches them all at once when it resumes.
   */
  private async growGlobalWhileFollowed(machine: WorkerMachine): Promise<void> {
    const { writer, judge } = this.deps
    await judge.settle()
    const resume = this.pause(machine)
    await writer.send(writer.drawPrices())
    await this.growGlobal()
    resume()
    await judge.settle()
  }

  /** Adds a partition while a worker loads the global table. Sometimes the worker dies as it catches up afterwards. */
  private async growGlobalDuringLoad(machine: WorkerMachine): Promise<void> {
    const { draw, process, judge } = this.deps
    const someWrites = async (): Promise<void> => {
      const written = machine.afterWrites(draw.between(1, 4), (database) => database.startsWith('global'))
      await Promise.race([written, process.sleep(10_000)])
      await process.sleep(0)
    }
    machine.kill()
    machine.start()
    await someWrites()
    const resume = this.pause(machine)
    await this.growGlobal()
    resume()
    if (draw.chance(50)) {
      await someWrites()
      machine.kill()
      machine.start()
    }
    await judge.settle()
  }

  /** Recreates the global table's topic. No worker can start while the topic is missing. */
  private async recreateGlobal(): Promise<void> {
    const { writer, judge } = this.deps
    await judge.settle()
    await writer.recreate(PRICES, 1)
    await writer.send(writer.drawPrices())
    await judge.settle()
    await this.growGlobal()
    await judge.settle()
  }

  /**
   * Simulates a worker that is disconnected for days: while the worker is away, a key is deleted and compaction removes
   * the tombstone.
   */
  private async cutForDays(machine: WorkerMachine): Promise<void> {
    const { writer, judge, site, client, process } = this.deps
    await writer.send(writer.drawPrices())
    await judge.settle()
    const heal = site.cut(machine.host)
    site.disconnect([machine.host])
    await writer.send(writer.drawDeletion())
    await process.sleep(1_000)
    await client.admin.alterTopicConfigs(PRICES, QUICK_COMPACTION)
    await judge.eventually('tombstones-go', async () => {
      await writer.send(writer.drawPrices())
      return (await judge.read([PRICES])).some(({ value }) => value === null) ? 'a tombstone is left' : null
    })
    await client.admin.alterTopicConfigs(PRICES, {
      'min.cleanable.dirty.ratio': '1',
      'delete.retention.ms': '86400000',
    })
    site.skippedMs += TWO_DAYS_MS
    heal()
    await judge.settle()
  }
}
