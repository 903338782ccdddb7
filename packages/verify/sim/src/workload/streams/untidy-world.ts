import type { Producer } from '@millrace/client'
import type { AuditedEvent, AuditedProgram } from '../../../../../sdk/streams/test/model/index.ts'
import type { EpisodeDeps } from './episode-deps.ts'
import type { UntidyEpisode } from './plan.ts'

export const UNTIDY_TOPICS = ['s0', 's1']

type UntidyDeps = Omit<EpisodeDeps, 'program' | 'writer' | 'brokers'> & { readonly program: AuditedProgram }

/**
 * Treats an application as users do: event times are near the present or far behind it, transactional writers stall
 * for longer than `idle`, versions are rolled back and out again, and the application is reset.
 */
export class UntidyWorld {
  sent = 0
  private readonly deps: UntidyDeps
  private readonly producer: Producer
  private readonly transactional: Producer

  constructor(deps: UntidyDeps) {
    this.deps = deps
    this.producer = deps.client.producer({ lingerMs: 0 })
    this.transactional = deps.client.producer({ transactionalId: 'stalling', lingerMs: 0 })
  }

  async play(episodes: readonly UntidyEpisode[]): Promise<void> {
    const { client, machines, judge, site, process, draw, plan } = this.deps
    for (const name of UNTIDY_TOPICS) await client.admin.createTopic({ name, partitions: 2 })
    await this.transactional.transaction(() => undefined)
    for (const machine of machines) machine.start()
    await judge.started()
    for (const episode of episodes) {
      await this.write(3)
      site.trace('nemesis', `begins the episode ${episode}`)
      if (episode === 'stall') await this.stall()
      else if (episode === 'redeploy') await this.redeploy()
      else if (episode === 'reset') await this.reset()
      else if (episode === 'silence') await process.sleep(draw.between(0, 3 * plan.idleMs))
      else draw.pick(machines).kill()
      for (const machine of machines) machine.start()
    }
    await this.write(2)
  }

  private async write(rounds: number, to: Pick<Producer, 'sendAll'> = this.producer): Promise<void> {
    const { process, draw } = this.deps
    for (let round = 0; round < rounds; round++) {
      const records = UNTIDY_TOPICS.flatMap((topic) =>
        draw.subset(['a', 'b', 'c', 'd'], 70).map((key) => {
          const event: AuditedEvent = { id: this.sent++, isPunctual: draw.chance(80) }
          const timestamp = Math.floor(process.wallMs()) - (event.isPunctual ? 0 : draw.between(0, 10_000))
          return { topic, key, value: JSON.stringify(event), timestamp }
        }),
      )
      await to.sendAll(records)
      await process.sleep(draw.around(300))
    }
  }

  /** Keeps a transaction open while another producer writes behind it, and then commits or aborts it. */
  private async stall(): Promise<void> {
    const { process, draw, plan } = this.deps
    const abort = new Error('the writer gives up')
    try {
      await this.transactional.transaction(async (transaction) => {
        await this.write(1, transaction)
        await this.write(3)
        await process.sleep(draw.between(0, 4 * plan.idleMs + 4_000))
        if (draw.chance(30)) throw abort
      })
    } catch (error) {
      if (error !== abort) throw error
    }
  }

  /** Replaces one worker after another with the other version. */
  private async redeploy(): Promise<void> {
    const { program, machines, judge } = this.deps
    await judge.started()
    program.switchVersion()
    for (const machine of machines) {
      machine.close('worker')
      await judge.stopped([machine])
      machine.start()
      await judge.started()
      await this.write(2)
    }
  }

  /** Resets the application as the manual describes, and deletes its results. The workers keep their disks. */
  private async reset(): Promise<void> {
    const { program, machines, judge, client } = this.deps
    const { admin } = client
    await judge.settle()
    for (const machine of machines) machine.close('worker')
    await judge.stopped(machines)
    await judge.eventually('workers-close', () => admin.groups.delete(program.app.name).then(() => null, String))
    for (const { name } of await admin.listTopics())
      if (name === 'out' || name.startsWith(`${program.app.name}-`)) await admin.deleteTopic(name)
  }
}
