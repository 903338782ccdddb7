import { expect, test } from 'vitest'
import { copySettings } from '../src/follow/settings.ts'
import { cutOver, failBack, listProblems, migrationState, movedTopics, moveProgress } from '../src/index.ts'
import { ORDERS, replacing, Sites } from './sites.ts'

const AT_ONCE = { topics: [], quietMs: 0 }
const PROMOTED = { problems: [], promoted: ['orders'] }

// `z=0` stands in for a tombstone that the source has removed.
test.for([
  ['delete', ['a=1', 'b=new', 'c=3'], ['a=1', 'b=lost', 'c=3'], 'the records at offset 1 are not the same'],
  ['compact', ['z=0', 'z=0', 'z=1'], ['a=1', 'z=0', 'z=1'], 'the last value of key "a" is not the same'],
] as const)('a mirror with the policy %s that differs before its end is promoted only on request', async (given) => {
  const [policy, theirs, ours, difference] = given
  await using sites = await Sites.create({ 'cleanup.policy': policy })
  await sites.write('source', ...theirs)
  await sites.write('target', ...ours)
  await sites.link('copied')
  for (const isDryRun of [true, false])
    expect(await cutOver(sites.source, sites.target, { ...AT_ONCE, isDryRun })).toMatchObject({
      problems: [expect.stringMatching(`^orders-0: ${difference}.*--accept-differences orders$`)],
      promoted: [],
    })
  expect(await cutOver(sites.source, sites.target, { ...AT_ONCE, acceptedTopics: ['orders'] })).toMatchObject(PROMOTED)
})

test('a compacted mirror that still has replaced values is promoted', async () => {
  await using sites = await Sites.create({ 'cleanup.policy': 'compact' })
  await sites.write('source', 'z=0', 'a=2', 'z=1')
  await sites.write('target', 'a=1', 'a=2', 'z=1')
  await sites.link('copied')
  expect(await cutOver(sites.source, sites.target, AT_ONCE)).toMatchObject(PROMOTED)
})

test('share groups resume at their start offsets of the source, unless they are further here', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1', 'b=2', 'c=3')
  await sites.link('copied')
  const [there, here] = [sites.source.admin.shareGroups, sites.target.admin.shareGroups]
  const groups = ['new', 'behind', 'further', 'ignored']
  for (const group of groups) await there.alterOffsets(group, [{ ...ORDERS, offset: 2 }])
  await here.alterOffsets('behind', [{ ...ORDERS, offset: 1 }])
  await here.alterOffsets('further', [{ ...ORDERS, offset: 3 }])
  const starts = async () => (await here.offsetsOfAll(groups)).map(([start]) => start?.offset)
  await cutOver(sites.source, sites.target, { ...AT_ONCE, isDryRun: true })
  expect(await starts()).toEqual([undefined, 1, 3, undefined])
  expect(await cutOver(sites.source, sites.target, { ...AT_ONCE, ignoredGroups: ['ignored'] })).toMatchObject(PROMOTED)
  expect(await starts()).toEqual([2, 2, 3, undefined])
})

test('a share group with members at the source blocks the promotion until it has finished its records', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.link('copied')
  const { groups, shareGroups } = sites.source.admin
  const source = replacing(sites.source, {
    list: async (options) => (await groups.list(options)).map((listing) => ({ ...listing, state: 'Stable' })),
  })
  await shareGroups.alterOffsets('jobs', [{ ...ORDERS, offset: 0 }])
  expect((await cutOver(source, sites.target, AT_ONCE)).problems).toEqual([
    expect.stringMatching(/^share group jobs: it has members and unfinished records.*--ignore-group jobs$/),
  ])
  await shareGroups.alterOffsets('jobs', [{ ...ORDERS, offset: 1 }])
  expect(await cutOver(source, sites.target, AT_ONCE)).toMatchObject(PROMOTED)
})

test('the source rejects the records of a producer that was idle during the promotion, until a rollback', async () => {
  await using sites = await Sites.create({ 'max.message.bytes': '5000' })
  const { source, target } = sites
  await sites.link('copied')
  await cutOver(source, target, { ...AT_ONCE, isDryRun: true })
  await sites.write('both', 'a=1')
  expect(await cutOver(source, target, AT_ONCE)).toMatchObject(PROMOTED)
  await expect(sites.write('source', 'b=forgotten')).rejects.toThrow(/max.message.bytes|too large/i)
  expect(await copySettings({ source, target, topics: new Map([['orders', ['orders']]]) })).toEqual([])
  await sites.write('target', 'b=here')
  expect(await failBack(sites, await movedTopics(target), { quietMs: 0 })).toMatchObject({ records: 1, problems: [] })
  expect(await source.admin.topicConfigs('orders')).toContainEqual(
    expect.objectContaining({ name: 'max.message.bytes', value: '5000' }),
  )
})

test('a promotion that fails at the last moment leaves the source open', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  const { configs } = sites.source.admin
  const alter = configs.alter.bind(configs)
  configs.alter = async (changes, options) => {
    if (options?.validateOnly === false) await sites.write('source', 'a=late')
    return alter(changes, options)
  }
  expect((await cutOver(sites.source, sites.target, AT_ONCE)).problems).toEqual([
    expect.stringContaining('still writes'),
  ])
  await sites.write('source', 'b=accepted')
})

test('the status reports the records that a source without a fence has received', async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  const problems = async () => listProblems(migrationState(await moveProgress(source, target), []))
  await sites.write('both', 'a=1')
  await sites.link('copied')
  await cutOver(source, target, { ...AT_ONCE, fencesSource: false })
  await sites.write('target', 'b=here', 'c=here')
  expect(await problems()).toEqual([])
  await sites.write('source', 'b=forgotten')
  expect(await problems()).toEqual([expect.stringMatching(/^orders-0: the source has records from offset 1 on that/)])
  await source.admin.deleteTopic('orders')
  expect(await problems()).toEqual([])
})

test('the status does not report the producers that have moved back to the source', async () => {
  await using sites = await Sites.create()
  const { source, target } = sites
  await sites.link('copied')
  await cutOver(source, target, AT_ONCE)
  await sites.write('target', 'a=here')
  await failBack(sites, await movedTopics(target), { quietMs: 0 })
  await sites.write('source', 'b=back')
  expect(await moveProgress(source, target)).toMatchObject([{ problems: [] }])
})
