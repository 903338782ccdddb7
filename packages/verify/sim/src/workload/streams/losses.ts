import { assertInvariant } from '../../invariants/assert-invariant.ts'
import type { EpisodeDeps } from './episode-deps.ts'
import { PRICES } from './plan.ts'
import type { WorkerMachine } from './worker-machine.ts'

const THREE_WEEKS_MS = 21 * 86_400_000

/** The episodes in which a topic, a disk or a machine is lost for a while. */
export class Losses {
  private readonly deps: EpisodeDeps
  private readonly write: (rounds: number) => Promise<void>

  constructor(deps: EpisodeDeps, write: (rounds: number) => Promise<void>) {
    this.deps = deps
    this.write = write
  }

  /**
   * Deletes and then undeletes an input or internal topic. While the topic is missing, one worker is killed, so that
   * its tasks move to the other workers.
   */
  async undelete(machine: WorkerMachine): Promise<void> {
    const { client, draw, process, program, writer } = this.deps
    const internal = program.internalTopics.map(({ name }) => name)
    const topic = draw.pick([...writer.topics, ...internal])
    await this.delete(topic)
    if (internal.includes(topic)) await this.write(2)
    machine.kill()
    await process.sleep(draw.between(0, 8_000))
    await client.admin.undeleteTopic(topic)
    machine.start()
  }

  /**
   * Deletes an internal topic and later undeletes it. In between, an operator may create a temporary topic
   * with the same name, but a starting worker must not.
   * Workers may refuse to run during that time. They must not commit anything that
   * would be lost when the original topic replaces the temporary topic.
   */
  async replaceInternalTopic(
    kind: 'changelog' | 'repartition',
    { restarts }: { readonly restarts: boolean },
  ): Promise<void> {
    const { client, draw, program, machines, judge, process, plan } = this.deps
    const { name } = draw.pick(program.internalTopics.filter((topic) => topic.kind === kind))
    await judge.settle()
    const { partitions } = await client.metadata(name)
    await this.delete(name)
    await this.tolerate(/(A changelog of|The repartition topic) .* was deleted/, async () => {
      if (restarts) {
        for (const machine of machines) machine.kill()
        for (const machine of machines) machine.start()
        await process.sleep(2 * plan.sessionTimeoutMs)
        const isCreated = (await client.admin.listTopics()).some((topic) => topic.name === name)
        assertInvariant(!isCreated, 'workers-await-undelete', () => `a worker has created ${name} again`)
      }
      if (kind === 'changelog') await client.admin.createTopic({ name, partitions: partitions.length })
      await this.write(8)
      for (const machine of machines) machine.kill()
      if ((await client.admin.listTopics()).some((topic) => topic.name === name))
        await client.admin.deleteTopic(name, { skipBackup: true })
      await client.admin.undeleteTopic(name)
    })
  }

  /**
   * Deletes the global table's topic, and undeletes it from a restore point that lacks the latest records. New records
   * then reuse the offsets of the lost records. One worker is stopped throughout.
   */
  async undeleteGlobal(machine: WorkerMachine): Promise<void> {
    const { client, writer, judge } = this.deps
    await client.admin.backUpCluster()
    await writer.send(writer.drawPrices())
    await judge.settle()
    machine.kill()
    await client.admin.deleteTopic(PRICES, { skipBackup: true })
    await client.admin.undeleteTopic(PRICES)
    await writer.reconnect()
    await writer.send(writer.drawPrices())
    machine.start()
    await judge.settle()
  }

  async fillDisk({ disk }: WorkerMachine): Promise<void> {
    const { judge, draw, process } = this.deps
    await judge.started()
    await this.tolerate(/ENOSPC/, async () => {
      disk.isFull = true
      await this.write(draw.between(1, 6))
      disk.isFull = false
      await process.sleep(5_000)
    })
  }

  /** Brings a worker back after weeks with its old state directory, and makes it take over all tasks. */
  async returnAfterWeeks(machine: WorkerMachine): Promise<void> {
    const { judge, site, machines } = this.deps
    await judge.settle()
    machine.kill()
    await this.write(10)
    for (const other of machines) other.kill()
    site.skippedMs += THREE_WEEKS_MS
    machine.start()
    await this.write(10)
    for (const other of machines) other.start()
  }

  private async delete(topic: string): Promise<void> {
    const { client, judge, site } = this.deps
    await this.write(2)
    await judge.settle()
    site.trace('nemesis', `deletes ${topic}`)
    await client.admin.backUpAndDeleteTopic(topic)
  }

  /**
   * Runs `fault`, during which workers are allowed to stop with the given error. Restarts the stopped workers
   * afterwards.
   */
  private async tolerate(error: RegExp, fault: () => Promise<void>): Promise<void> {
    const { machines } = this.deps
    for (const machine of machines) machine.expectedError = error
    await fault()
    for (const machine of machines) {
      machine.expectedError = null
      machine.start()
    }
  }
}
