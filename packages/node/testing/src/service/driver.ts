import { errorMessage } from '@millrace/base'
import { waitFor } from './commands.ts'
import type { Deployment, DeploymentDeps, Pending } from './deployment.ts'

const STEPS_PER_PHASE = 4
const RETRY_MS = 200

/**
 * Supplies input through the service's own API, like a client that sends its requests in order and repeats one until it
 * succeeds. It works in the background, because a request may wait for output that a scenario holds back.
 */
export class Driver {
  private readonly deps: DeploymentDeps
  private readonly deployment: Deployment
  private step = 1
  private lastStep = 0
  private problem: string | null = null

  constructor(deps: DeploymentDeps, deployment: Deployment) {
    this.deps = deps
    this.deployment = deployment
  }

  get pending(): Pending | null {
    if (this.step > this.lastStep) return null
    return {
      what: `accept step ${this.step} of --drive${this.problem === null ? '' : ` (${this.problem})`}`,
      fix: 'The command must send one request to the instance in MILLRACE_INSTANCE, and exit with 0 if it succeeds.',
    }
  }

  /** Begins the steps of this many phases, and returns their description. */
  add(phases: number): string {
    const first = this.lastStep + 1
    this.lastStep += phases * STEPS_PER_PHASE
    if (this.step === first) void this.run()
    return `steps ${first} to ${this.lastStep} of --drive`
  }

  private async run(): Promise<void> {
    const { commands, traffic } = this.deps
    while (this.step <= this.lastStep && !commands.isClosed) {
      const instance = this.deployment.newestInstance
      try {
        if (instance === undefined) throw new Error('no instance is running')
        await commands.drive({ step: this.step, instance }, () => !this.deployment.isReplaced(instance))
        this.step++
        this.problem = null
      } catch (error) {
        if (this.problem === null)
          traffic.note(null, { kind: 'process', text: `step ${this.step} of --drive` }, 'failed, and is repeated')
        this.problem = errorMessage(error)
        await waitFor(() => commands.isClosed, RETRY_MS)
      }
    }
  }
}
