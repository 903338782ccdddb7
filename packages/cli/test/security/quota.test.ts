import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

let cluster: TestCluster

const quota = (...args: string[]): Promise<Ended> => run(['quota', ...args, ...connectTo(cluster)])

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
})

afterAll(() => cluster?.close())

describe('millrace quota', () => {
  it('sets, lists and removes quotas', async () => {
    expect(await quota('list')).toEqual({ code: 0, stdout: '', stderr: 'There are no quotas.\n' })
    expect((await quota('set', '--user', 'alice', 'producer_byte_rate=10MB', 'request_percentage=50')).stdout).toBe(
      'Set producer_byte_rate=10000000, request_percentage=50 for user alice.\n  producer_byte_rate: was not set, is now 10 MB/s (10000000)\n  request_percentage: was not set, is now 50\n',
    )
    expect((await quota('set', '--user-defaults', '--client', 'app', 'consumer_byte_rate=5')).code).toBe(0)
    expect((await quota('list')).stdout).toMatch(
      /^USER .*\nalice +- +- +producer_byte_rate +10000000\nalice .*\n\(default\) +app +- +consumer_byte_rate +5\n$/,
    )
    expect(jsonLines(await quota('list', '--user', 'alice', '--json'))).toEqual([
      { user: 'alice', quotas: { producer_byte_rate: 10_000_000, request_percentage: 50 } },
    ])
    expect((await quota('remove', '--user', 'alice', 'request_percentage', '--yes')).stdout).toBe(
      'Removed request_percentage for user alice.\n  request_percentage: was 50, is now not set\n',
    )
    expect(jsonLines(await quota('remove', '--user', 'alice', '--yes', '--json'))).toEqual([
      { user: 'alice', removed: ['producer_byte_rate'] },
    ])
    expect(await quota('remove', '--user', 'alice')).toEqual({
      code: 1,
      stdout: '',
      stderr: 'There is no such quota for user alice.\nList the quotas: millrace quota list\n',
    })
  })

  it.each([
    [['set', 'producer_byte_rate=1'], 'No quota entity was given'],
    [['set', '--ip', '10.0.0.1', 'speed=1'], 'There is no quota "speed"'],
    [['set', '--user', 'a', 'producer_byte_rate=fast'], 'producer_byte_rate: "fast" is not a valid limit'],
    [['set', '--user', 'a', 'request_percentage=0'], 'Give a positive number.'],
    [['list', '--user', 'a', '--user-defaults'], 'cannot be used with option'],
  ])('refuses %j and says why', async (args, reason) => {
    const { code, stderr } = await quota(...args)
    expect(code).toBe(2)
    expect(stderr).toContain(reason)
  })
})
