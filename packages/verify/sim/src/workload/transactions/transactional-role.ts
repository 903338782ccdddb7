import type { Role, SimClient } from '../client.ts'
import { sleep } from './transactional-producer.ts'

/** A client that does one piece of work after the other. */
export abstract class TransactionalRole implements Role {
  protected readonly client: SimClient
  private readonly pauseMeanUs: number
  private isWorking = false

  constructor(client: SimClient, pauseMeanUs: number) {
    this.client = client
    this.pauseMeanUs = pauseMeanUs
    client.after(0, () => {
      // An error in a promise would count as an unhandled rejection. Thrown in an event it ends the run with its own name.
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
    // It has a timer of its own.
  }

  /** One piece of work, which ends soon when the cluster works. */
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
