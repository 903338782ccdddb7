import { Draw } from '@millrace/base'
import { type Client, NonRetriableError } from '@millrace/client'
import type { Incarnation } from '@millrace/sim-world'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { Job } from './jobs.ts'
import { GROUP, type WorkerPlan } from './plan.ts'
import type { QueueContext } from './context.ts'
import { drawVerdict, type Worker } from './worker.ts'

/** A member that uses `client.queue`. */
export class ClientWorker implements Worker {
  readonly incarnation: Incarnation
  private readonly context: QueueContext
  private readonly process: ClientProcess
  private readonly client: Client
  private readonly draw: Draw
  private isClosing = false

  constructor(context: QueueContext, plan: WorkerPlan, process: ClientProcess) {
    this.context = context
    this.process = process
    this.incarnation = process.incarnation
    this.draw = new Draw(context.env.random.fork(`handler of ${process.name}`))
    this.client = process.client({ ...TIMEOUTS, requestTimeoutMs: context.plan.requestTimeoutMs })
    const stopped = (why: unknown): void => {
      if (!this.isClosing) context.fail('queue-progress', `the queue of ${process.name} has stopped: ${String(why)}`)
    }
    process.run(() => this.run(plan)).then(stopped, stopped)
  }

  close(): void {
    if (this.isClosing) return
    this.isClosing = true
    const exit = (): void => this.process.kill()
    this.client.close({ timeoutMs: this.draw.pick([0, 2_000, 5_000]) }).then(exit, exit)
  }

  private async run({ records }: WorkerPlan): Promise<void> {
    const { plan, jobs } = this.context
    const { draw } = this
    const topics = plan.topics.map(({ name }) => name)
    // The plan decides the isolation level and the dead letter topic, as settings of the group. It also deletes
    // records.
    const queue = this.client.queue({
      group: GROUP,
      topics,
      from: plan.from,
      committedOnly: false,
      onOutOfRange: 'earliest',
    })
    const retry = { attempts: draw.pick([2, 5, 10]), delayMs: draw.pick([1, 100, 400]), maxDelayMs: 500 }
    await queue.run({ concurrency: Math.max(2, records), retry, deadLetter: false }, ({ value }) =>
      this.handle(jobs.of(value) as Job),
    )
  }

  private async handle(job: Job): Promise<void> {
    const { type, workMs } = drawVerdict(this.context, this.draw, job)
    if (workMs > 0) await this.process.sleep(workMs)
    if (type === 'reject') throw new NonRetriableError('the job is invalid')
    if (type === 'release') throw new Error('the job has failed')
    job.handledBy.add(this.process.name)
  }
}
