import { join } from 'node:path'
import { json, text } from '@millrace/client'
import { collect, streams, type Worker } from '@millrace/streams'

export const APPLICATION = 'visits'
const STORES = ['compacted', 'days']

/** Starts two workers, which keep their state, their standby replicas and their snapshots in a directory. */
export async function startWorkers(bootstrap: readonly string[], directory: string): Promise<Workers> {
  const app = streams(APPLICATION)
  app.table('compacted', { value: text }).to('copy')
  app
    .stream('plain', { value: text })
    .distinct('once', (value) => value, { within: '1h' })
    .repartition('moved')
    .window({ tumbling: '1d', late: '1d' })
    .aggregate('days', { values: collect() }, { emit: 'onChange' })
    .to('days', json())
  const options = { bootstrap, standbys: 1, snapshots: { to: join(directory, 'snapshots'), every: '1s' } } as const
  const queries = { secret: 'the secret of the erasure test', host: '127.0.0.1' }
  return new Workers(
    await Promise.all(
      ['first', 'second'].map((name) => app.run({ ...options, queries, stateDir: join(directory, name) })),
    ),
  )
}

class Workers implements AsyncDisposable {
  readonly #all: readonly Worker[]

  constructor(all: readonly Worker[]) {
    this.#all = all
  }

  /** Returns all entries of the application's stores, as text. */
  async entries(): Promise<string[]> {
    const read = (name: string) => Array.fromAsync((this.#all[0] as Worker).store(name).entries())
    return (await Promise.all(STORES.map(read)))
      .flatMap((found) => found.map((entry) => JSON.stringify(entry)))
      .toSorted()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#all.map((worker) => worker.close()))
  }
}
