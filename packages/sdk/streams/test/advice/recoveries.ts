// Each failure happens after a first version has counted the rides `aab`. Then `ab` follow, and the last version must
// have the totals of plain code: of all rides, unless the advice says that it loses some.
import { join } from 'node:path'
import { type App, count, sum } from '@millrace/streams'
import { expect, vi } from 'vitest'
import { LOG } from '../run/application.ts'
import { openState, stateFolder } from '../run/workers.ts'
import { describeError, POLL, type Site } from './site.ts'
import {
  copying,
  counting,
  failing,
  grouped,
  neighbour,
  passing,
  rekeyed,
  remembering,
  type Rides,
  tally,
  totalFormat,
  windowed,
  withAdded,
  withSchema,
} from './versions.ts'

export interface Failure {
  /** The version that runs first. Default: `counting()`. */
  readonly first?: (site: Site) => App
  /** Brings the failure about, and returns its message and advice. */
  readonly cause: (site: Site) => Promise<string>
  /** For each piece of advice, a function that follows it and checks the totals. */
  readonly advice: Readonly<Record<string, (site: Site) => Promise<unknown>>>
}

const FEE = { name: 'fee', type: 'int' }
const DROP = { dropState: ['counts'] }
const CHANGELOG = 'tally-counts-changelog'
const REPARTITION = 'tally-counts-repartition'

const startEmpty = (site: Site): Promise<void> => site.run(counting('again'), DROP, 'ab')

async function startOver(site: Site): Promise<void> {
  if ((await site.admin.groups.offsets('tally')).length > 0) await site.admin.groups.delete('tally')
  await site.deleteInternalTopics()
  await site.run(counting())
}

async function expectAnswer(site: Site): Promise<void> {
  await using worker = await site.start(counting())
  await expect.poll(() => worker.store('counts').get('a'), POLL).toEqual({ n: 3 })
}

export const FAILURES: Readonly<Record<string, Failure>> = {
  'an aggregate has changed': {
    cause: (site) => site.refusal(tally((rides) => rides.aggregate('counts', { n: sum(() => 1) }))),
    advice: {
      'Undo that change, or X': (site) => site.run(counting()),
      'rename X and add X to dropState: it then starts without state': startEmpty,
    },
  },
  'a step is gone': {
    cause: (site) => site.refusal(counting('again')),
    advice: { 'If the state is no longer needed, set dropState to X.': startEmpty },
  },
  'a table aggregate has changed': {
    first: () => grouped(),
    cause: (site) => site.refusal(grouped('counts', { name: 'renamed' }), { dropState: ['rows'] }),
    advice: {
      'it is then computed from its table': (site) =>
        site.run(grouped('again', { name: 'renamed' }), { dropState: ['rows', 'counts'] }),
    },
  },
  'a table aggregate has the name of a dropped step': {
    first: () => grouped(),
    async cause(site) {
      await site.run(grouped('other'), DROP)
      return site.refusal(grouped(), { dropState: ['other'] })
    },
    advice: {
      'Give X a name that the application has never used.': async (site) => {
        await site.ride('b')
        await site.run(grouped('third'), { dropState: ['other'] })
      },
    },
  },
  'a schema cannot read the state': {
    first: (site) => withSchema(site, 'counts'),
    cause: (site) => site.refusal(withSchema(site, 'counts', FEE)),
    advice: {
      'Use a schema that can read the stored values': (site) =>
        site.run(withSchema(site, 'counts', { ...FEE, default: 0 })),
      'Or rename X and add X to dropState': (site) => site.run(withSchema(site, 'again', FEE), DROP, 'ab'),
    },
  },
  'a schema cannot read a record in a repartition topic': {
    first: (site) => passing(site),
    async cause(site) {
      await site.cluster.send(REPARTITION, [{ key: 'c', value: { n: 1 } }], { value: totalFormat(site) })
      site.rides += 'c'
      return site.refusal(passing(site, FEE))
    },
    advice: {
      'Let the previous version process it first.': async (site) => {
        await site.run(passing(site))
        await site.ride('a')
        await site.run(passing(site, FEE))
      },
    },
  },
  'the schema of a stored value is unknown': {
    first: (site) => withSchema(site, 'counts'),
    async cause(site) {
      await site.admin.deleteTopic('tally-topology')
      const log = { ...LOG, warn: vi.fn<typeof LOG.warn>() }
      await using _ = await site.start(withSchema(site, 'counts', { ...FEE, default: 0 }), { log })
      await expect.poll(() => log.warn.mock.calls.length, POLL).toBeGreaterThan(0)
      return JSON.stringify(log.warn.mock.calls.map(([{ error }]) => describeError(error)))
    },
    advice: {
      'If the task does not recover, start a worker of the version that wrote the value': async (site) => {
        await (await site.start(withSchema(site, 'counts'))).close()
        await site.ride('a')
        await site.run(withSchema(site, 'counts', { ...FEE, default: 0 }))
      },
    },
  },
  'a replay would be late': {
    first: () => windowed('counts'),
    async cause(site) {
      await site.setOffsets({ rides: 0 })
      return site.refusal(windowed('again'), DROP)
    },
    advice: {
      'Or undo the reset.': (site) => site.setOffsets({ rides: 3 }).then(() => site.run(windowed('again'), DROP, 'ab')),
    },
  },
  'a state loses a type': {
    cause: (site) => site.refusal(remembering(() => new URL('https://example.com/'))),
    advice: { 'Convert it to plain data first.': (site) => site.run(remembering(() => 'https://example.com/')) },
  },
  'a function returns a promise': {
    cause: (site) =>
      site.refusal(tally((rides) => rides.map((ride) => Promise.resolve(ride)).aggregate('counts', { n: count() }))),
    advice: {
      'Only mapAsync and predict await promises.': (site) =>
        site.run(
          tally((rides) =>
            rides
              .mapAsync((ride) => Promise.resolve(ride))
              .aggregate('counts', { n: count() })
              .to('totals'),
          ),
        ),
    },
  },
  'a query waits in vain': {
    async cause(site) {
      const stateDir = await stateFolder()
      await using _ = await openState(join(stateDir, 'tally', 'rides-0'))
      await using worker = await site.start(counting(), { stateDir, queryTimeout: '20ms' })
      const query = (): Promise<string> => worker.store('counts').get('a').then(String, describeError)
      return [await query(), await worker.close().then(query)].join(' ')
    },
    advice: { 'Retry later, or increase queryTimeout': expectAnswer, 'Query another worker.': expectAnswer },
  },
  'a repartition topic that is no longer read has records': {
    first: () => copying('old'),
    async cause(site) {
      await site.cluster.send('tally-old-repartition', [{ key: 'c', value: 'c' }])
      return site.refusal(copying('new'))
    },
    advice: {
      'Let the version that has X process them': async (site) => {
        await site.run(copying('old'))
        await site.cluster.records('copies', { count: 6 })
        await site.ride('a')
        await site.run(copying('new'))
        expect(await site.cluster.records('copies', { count: 7 })).toHaveLength(7)
      },
      'To discard the records, add X to dropState.': async (site) => {
        await using _ = await site.start(copying('new'), { dropState: ['old'] })
        await site.expectTotals(site.rides)
        const copies = await site.cluster.records('copies', { count: 5 })
        expect(copies.map(({ key }) => key).join('')).toBe(site.rides)
      },
    },
  },
  'a repartition topic was deleted': {
    first: () => rekeyed(),
    async cause(site) {
      await site.admin.backUpAndDeleteTopic(REPARTITION)
      return site.refusal(rekeyed())
    },
    advice: {
      'Undelete it.': (site) => site.admin.undeleteTopic(REPARTITION).then(() => site.run(rekeyed())),
      'To continue without its records, create it with X partitions, and run': async (site) => {
        await site.admin.createTopic({ name: REPARTITION, partitions: 1 })
        await site.setOffsets({ [REPARTITION]: 0 })
        await site.run(rekeyed())
      },
    },
  },
  'a repartition topic rejects markers': {
    first: () => rekeyed(),
    async cause(site) {
      await site.admin.alterTopicConfigs(REPARTITION, { 'cleanup.policy': 'compact' })
      return site.refusal(rekeyed())
    },
    advice: {
      'Remove that setting from the topic.': (site) =>
        site.admin.alterTopicConfigs(REPARTITION, { 'cleanup.policy': null }).then(() => site.run(rekeyed())),
    },
  },
  'the offsets have expired': {
    async cause(site) {
      await site.admin.groups.delete('tally')
      return site.refusal(counting())
    },
    advice: {
      'Set the offsets of the group to where the application should resume': (site) =>
        site.setOffsets({ rides: 3 }).then(() => site.run(counting())),
      'Or delete X': startOver,
    },
  },
  'the offsets were rewound': {
    async cause(site) {
      await site.setOffsets({ rides: 0 })
      return site.refusal(counting())
    },
    advice: {
      'Set the offset of the group to X or more.': (site) =>
        site.setOffsets({ rides: 3 }).then(() => site.run(counting())),
      'To recompute a step from earlier records': (site) => site.run(counting('again'), DROP),
    },
  },
  'the dead letter topic is an input': {
    cause: (site) => site.refusal(counting(), { onError: { deadLetter: 'rides' } }),
    advice: {
      'Set onError.deadLetter to another topic.': (site) => site.run(counting(), { onError: { deadLetter: 'copies' } }),
    },
  },
  'unprocessed records were deleted': {
    async cause(site) {
      await site.admin.deleteRecords('rides', 0, 4)
      return site.refusal(counting())
    },
    advice: {
      "Set onOutOfRange to 'earliest'": (site) => site.run(counting(), { onOutOfRange: 'earliest' }, 'aabb'),
      "to 'latest' to resume with new records": async (site) => {
        await using worker = await site.start(counting(), { onOutOfRange: 'latest' })
        await expect.poll(() => worker.tasks, POLL).toMatchObject([{ state: 'running' }])
        await site.ride('a')
        await site.expectTotals('aaba')
      },
    },
  },
  'a changelog was replaced': {
    async cause(site) {
      await site.admin.backUpAndDeleteTopic(CHANGELOG)
      await site.admin.createTopic({ name: CHANGELOG })
      return site.refusal(counting())
    },
    advice: {
      'To get it back, stop the workers and see "millrace topic undelete".': async (site) => {
        await site.admin.deleteTopic(CHANGELOG, { skipBackup: true })
        await site.admin.undeleteTopic(CHANGELOG)
        await site.run(counting())
      },
      'To continue without that state, rename the step': startEmpty,
      'Or delete X': startOver,
    },
  },
  'a changelog has lost records': {
    async cause(site) {
      await site.admin.backUpCluster()
      await site.run(counting())
      await site.admin.deleteTopic(CHANGELOG, { skipBackup: true })
      await site.admin.undeleteTopic(CHANGELOG)
      await site.ride('ab')
      return site.refusal(counting())
    },
    advice: { 'To start its step without state, rename the step': startEmpty },
  },
  'an input does not exist': {
    cause: (site) =>
      site.refusal(tally((rides, app) => rides.merge(app.stream('more') as Rides).aggregate('counts', { n: count() }))),
    advice: {
      'Create it, or correct its name.': async (site) => {
        await site.admin.createTopic({ name: 'more' })
        await site.run(
          tally((rides, app) =>
            rides
              .merge(app.stream('more') as Rides)
              .aggregate('counts', { n: count() })
              .to('totals'),
          ),
        )
      },
    },
  },
  'a step fails for a record': {
    async cause(site) {
      await site.ride('!a')
      return site.refusal(failing())
    },
    advice: {
      'Fix the step or the record.': (site) => site.run(counting()),
      'Or set onError to skip such records': (site) => site.run(failing(), { onError: 'skip' }, 'aababa'),
    },
  },
  'the dead letter topic accepts nothing': {
    async cause(site) {
      await site.admin.createTopic({ name: 'failed', configs: { 'max.message.bytes': '80' } })
      await site.ride('!')
      return site.refusal(failing(), { onError: { deadLetter: 'failed' } })
    },
    advice: {
      'Change that setting of the topic.': async (site) => {
        await site.admin.alterTopicConfigs('failed', { 'max.message.bytes': null })
        await site.run(failing(), { onError: { deadLetter: 'failed' } }, 'aabab')
        expect(await site.cluster.records('failed', { count: 1 })).toMatchObject([{ value: '!' }])
      },
    },
  },
  'a consumer is in the group': {
    async cause(site) {
      await using consumer = site.cluster.client.consumer({ group: 'tally', topics: ['copies'] })
      void consumer.run(() => {})
      await site.cluster.stable('tally')
      return await site.refusal(counting())
    },
    advice: { 'Stop them first if they are an earlier version': (site) => site.run(counting()) },
  },
  'two applications would share a changelog': {
    first: () => counting('eu-counts'),
    cause: (site) => site.refusal(neighbour()),
    advice: {
      'Rename a step of X, or the application.': (site) => site.run(neighbour('own')),
      'If X is no longer in use, delete all of its internal topics': async (site) => {
        await site.deleteInternalTopics()
        await site.run(neighbour())
      },
    },
  },
  'a newer version has added a step to the task': {
    async cause(site) {
      await using newer = await site.start(withAdded())
      await site.expectTotals(site.rides)
      await using older = await site.start(counting())
      const stopped = older.finished.then(String, describeError)
      await newer.close()
      await site.ride('a')
      return await stopped
    },
    advice: {
      'Start the newer version again': (site) => site.run(withAdded()),
      'stop all workers and then start this one': (site) => site.run(counting(), { dropState: ['added'] }),
    },
  },
  'the state directory is in use': {
    async cause(site) {
      const stateDir = await stateFolder()
      await using _ = await openState(join(stateDir, 'tally', 'rides-0'))
      await using worker = await site.start(counting(), { stateDir })
      await expect.poll(() => worker.tasks[0]?.error, POLL).toBeTruthy()
      return describeError(worker.tasks[0]?.error)
    },
    advice: { 'Wait until that worker has stopped the task': (site) => site.run(counting()) },
  },
}
