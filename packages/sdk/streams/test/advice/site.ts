import { json } from '@millrace/client'
import type { App, RunOptions, Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect } from 'vitest'
import { LOG } from '../run/application.ts'
import { startWorker, stateFolder } from '../run/workers.ts'

export type Options = Partial<RunOptions>

export const POLL = { timeout: 30_000, interval: 20 }

/** A cluster on which versions of an application count the rides of each driver. */
export class Site {
  readonly cluster: TestCluster
  readonly admin: TestCluster['client']['admin']
  /** One letter for each ride so far. */
  rides = ''

  constructor(cluster: TestCluster) {
    this.cluster = cluster
    this.admin = cluster.client.admin
  }

  async ride(drivers: string): Promise<void> {
    const records = Array.from(drivers, (value) => ({ key: value, value }))
    const rows = records.map(({ value }, at) => ({ key: `${this.rides.length + at}`, value }))
    await Promise.all([this.cluster.send('rides', records), this.cluster.send('rows', rows)])
    this.rides += drivers
  }

  async start(app: App, options: Options = {}): Promise<Worker> {
    return startWorker(this.cluster, app, { stateDir: await stateFolder(), log: LOG, ...options })
  }

  /** Runs a version until the results are those of plain code for the `counted` rides. */
  async run(app: App, options: Options = {}, counted = this.rides): Promise<void> {
    await using worker = await this.start(app, options)
    await Promise.race([worker.finished, this.expectTotals(counted)])
    await Promise.race([worker.finished, this.cluster.caughtUp(app.name)])
    await worker.close()
    await this.expectTotals(counted)
  }

  async expectTotals(counted: string): Promise<void> {
    const groups = Map.groupBy(counted, (driver) => driver)
    const expected = Object.fromEntries(Array.from(groups, ([driver, rides]) => [driver, rides.length]))
    const totals = async (): Promise<unknown> => {
      const records = await this.cluster.records('totals', { value: json<{ n: number }>() })
      return Object.fromEntries(records.map(({ key, value }) => [key, value?.n]))
    }
    await expectEventually(totals, expected)
  }

  /** Returns the message and advice of the error with which a version stops. */
  async refusal(app: App, options: Options = {}): Promise<string> {
    const run = async (): Promise<string> => {
      await using worker = await this.start(app, options)
      await worker.finished
      return 'the worker has stopped without an error'
    }
    return run().catch(describeError)
  }

  setOffsets(offsets: Readonly<Record<string, number>>): Promise<unknown> {
    const all = Object.entries(offsets).map(([topic, offset]) => ({ topic, partition: 0, offset }))
    return this.admin.groups.alterOffsets('tally', all)
  }

  async deleteInternalTopics(): Promise<void> {
    for (const { name } of await this.admin.listTopics())
      if (name.startsWith('tally-')) await this.admin.deleteTopic(name)
  }
}

async function expectEventually(read: () => Promise<unknown>, expected: unknown): Promise<void> {
  await expect.poll(read, POLL).toEqual(expected)
}

export function describeError(error: unknown): string {
  const { message, fix } = error as { readonly message: string; readonly fix?: string }
  return `${message} ${fix}`
}
