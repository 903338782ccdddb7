import type { Role, SimClient } from '../client.ts'
import { sleep } from './transactional-producer.ts'

/** A client role that runs `step` in a loop. */
export abstract class TransactionalRole implements Role {
  protected readonly client: SimClient
  private readonly pauseMeanUs: number
  private isWorking = false

  constructor(client: SimClient, pauseMeanUs: number) {
    this.client = client
    this.pauseMeanUs = pauseMeanUs
    client.after(0, () => {
      // Rethrow in an event, so that the run reports the error itself rather than an unhandled rejection.
      this.work().catch((error: unknown) =>
        client.after(0, () => {
          throw error
        }),
      )
    })
  }

  get busy(): boolean {
    return this.isWorking
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  /** Performs one unit of work, which finishes quickly if the cluster is healthy. */
  protected abstract step(): Promise<void>

  private async work(): Promise<void> {
    const { client } = this
    for (;;) {
      await sleep(client, client.draw.around(this.pauseMeanUs))
      if (client.context.quiet) continue
      this.isWorking = true
      await this.step()
      this.isWorking = false
    }
  }
}
