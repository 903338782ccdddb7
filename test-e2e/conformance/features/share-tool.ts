import { eventually, expectEqual } from '../core/checks.ts'
import { sampleRecords, type TestContext } from '../core/test-context.ts'
import type { Feature } from './feature.ts'
import { shows, toolOf } from './tools.ts'

/**
 * Describes the group while the console consumer is a member. Then writes one more record, so that the consumer reaches
 * `--max-messages` and exits.
 */
async function describesMember(context: TestContext): Promise<void> {
  const { reference, group, name: topic } = context
  const tool = toolOf(context)
  const describe = (...args: string[]): Promise<string> =>
    tool('share-groups', ['--describe', '--group', group, ...args])
  const consumed = tool('console-share-consumer', ['--group', group, '--topic', topic, '--max-messages', '11'])
  const described = async (): Promise<void> => {
    await eventually('the first records to be accepted', async () => {
      const lag = await reference.shareProgress(group, topic, 'lag')
      return lag[0] === 0 || `the lag is ${JSON.stringify(lag)}`
    })
    shows(
      'share-groups --list',
      await tool('share-groups', ['--list', '--state']),
      new RegExp(`^${group}\\s+Stable`, 'm'),
    )
    shows('share-groups --state', await describe('--state'), new RegExp(`^${group}\\s.*\\sStable\\s+1\\s*$`, 'm'))
    shows('share-groups --members', await describe('--members'), new RegExp(`console-share-consumer\\s.*${topic}:0`))
    await reference.seed(topic, sampleRecords(1, 1))
  }
  const [printed] = await Promise.all([consumed, described()])
  expectEqual('lines of console-share-consumer', printed.trim().split('\n').length, 11)
}

async function administers(context: TestContext): Promise<void> {
  const { reference, group } = context
  const tool = (...args: string[]): Promise<string> => toolOf(context)('share-groups', [...args, '--group', group])
  const topic = await context.topic()
  await reference.seed(topic, sampleRecords(1, 10))
  await reference.configureGroup(group, { 'share.auto.offset.reset': 'earliest' })
  await describesMember(context)
  await tool('--reset-offsets', '--topic', topic, '--to-earliest', '--execute')
  expectEqual('start offsets after --reset-offsets', await reference.shareProgress(group, topic, 'startOffset'), {
    0: 0,
  })
  shows(
    'share-groups --describe',
    await tool('--describe'),
    new RegExp(`^${group}\\s+${topic}\\s+0\\s+0\\s+11\\s*$`, 'm'),
  )
  await tool('--delete-offsets', '--topic', topic)
  expectEqual('start offsets after --delete-offsets', await reference.shareProgress(group, topic, 'startOffset'), {})
  expectEqual('the type of the group', await reference.groupType(group), 'share')
  await tool('--delete')
  expectEqual('the type of the group after --delete', await reference.groupType(group), null)
}

export const shareToolFeature: Feature = {
  name: 'tool-share-groups',
  shows: 'console-share-consumer, share-groups: list, describe, reset, delete',
  toolsOnly: true,
  run: administers,
}
