import { aclsFor } from '@millrace/client'
import { APPLICATION_ACLS } from '@millrace/client/internal'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Ended, jsonLines, run } from '../command.ts'

let cluster: TestCluster

const acl = (...args: string[]): Promise<Ended> => run(['acl', ...args, '-b', cluster.bootstrap.join(',')])

beforeAll(async () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  cluster = await createTestCluster({ properties })
})

afterAll(() => cluster?.close())

describe('millrace acl', () => {
  it.each([
    ['--topic pay-* --user eve --deny read', 'matches no topic'],
    ['--topic pay|orders --user eve --deny read', 'matches no topic'],
    ['--topic __scheduled.pay --user eve --deny read', 'Deny that topic instead'],
    ['--topic * --prefixed --user eve --deny read', 'matches no topic'],
    ['--topic pay --user user:eve --deny read', 'write "User:eve"'],
    ['--topic pay --user Group:eve --deny read', 'has only users'],
    ['--topic pay --user eve --deny read --host build.example', 'matches no client'],
    ['--topic pay --user eve --deny read --host 10.0.0.0/8', 'no CIDR ranges'],
    ['--group pay --user eve --deny read,write', 'has no operation write'],
  ])('refuses an ACL that can never match: %s', async (args, reason) => {
    expect(await acl('add', ...args.split(' '))).toMatchObject({ code: 1, stderr: expect.stringContaining(reason) })
    expect((await acl('list')).stdout).not.toContain('eve')
  })

  it.each([
    '--topic * --user * --allow describe --host ::1',
    '--topic google/type/date.proto --user CN=*.example.com --allow describe',
  ])('accepts an unusual ACL that can match: %s', async (args) => {
    expect(await acl('add', ...args.split(' '))).toMatchObject({ code: 0, stderr: '' })
    expect(await acl('remove', '--yes', ...args.split(' '))).toMatchObject({ code: 0 })
  })

  it('adds ACLs, lists those that apply to a resource, and removes them', async () => {
    const rule = ['--topic', 'ord', '--prefixed', '--user', 'ann', '--allow', 'read,write']
    expect(await acl('add', ...rule)).toEqual({ code: 0, stdout: '2 ACLs were added.\n', stderr: '' })
    await acl('add', '--cluster', '--user', '*', '--deny', 'alter', '--host', '10.0.0.1')
    const orders = { resourceType: 'topic', resourceName: 'ord', patternType: 'prefixed', principal: 'User:ann' }
    expect(jsonLines(await acl('list', '--topic', 'orders', '--json'))).toMatchObject([orders, orders])
    expect((await acl('list')).stdout).toMatch(
      /^RESOURCE +NAME .*\ncluster +kafka-cluster +User:\* +deny +alter +10\.0\.0\.1\ntopic +ord… +User:ann +allow +read +\*\n/,
    )
    expect((await acl('remove', '--yes', ...rule)).stdout).toBe('2 ACLs were removed.\n')
    expect(await acl('remove', ...rule)).toMatchObject({ code: 1, stderr: expect.stringContaining('No matching ACL') })
    expect(await acl('remove', ...rule, '--if-exists')).toMatchObject({ code: 0, stdout: '' })
    const none = ['list', '--user', 'ann']
    expect(await acl(...none)).toEqual({ code: 0, stdout: '', stderr: 'No ACLs were found.\n' })
    expect(await acl(...none, '--json')).toEqual({ code: 0, stdout: '', stderr: '' })
  })

  it('uses all values of a repeated --topic or --deny', async () => {
    const line = '--topic a --topic b --user u --deny read --deny write --dry-run --json'
    const entries = jsonLines(await acl('add', ...line.split(' ')))
    expect(entries.map((entry) => [entry['resourceName'], entry['operation']].join())).toEqual([
      'a,read',
      'a,write',
      'b,read',
      'b,write',
    ])
  })

  it("includes the ACLs for a worker's retry topic and for the scheduler", async () => {
    const names = async (options: string) =>
      jsonLines(await acl('add', ...options.split(' '), '--user', 'u', '--dry-run', '--json')).map(
        (entry) => entry['resourceName'],
      )
    for (const kind of ['consumer', 'queue'])
      expect(await names(`--for ${kind} --topic a --group g --retry-topic __retry.g`)).toEqual(
        expect.arrayContaining(['__retry.g', '__scheduled.__retry.g']),
      )
    expect(await names('--for scheduler --topic a')).toEqual(expect.arrayContaining(['a', '__scheduled.a']))
  })

  it('grants and revokes the ACLs of a kind of application', async () => {
    const billing = '--for consumer --user billing --topic orders,returns,refunds-* --group billing'.split(' ')
    const listed = async () => jsonLines(await acl('list', '--user', 'billing', '--json'))
    const expected = aclsFor({
      user: 'billing',
      kind: 'consumer',
      topics: ['orders', 'returns', 'refunds-*'],
      group: 'billing',
    })
    expect(jsonLines(await acl('add', ...billing, '--dry-run', '--json'))).toEqual(expected)
    expect(await listed()).toEqual([])
    expect((await acl('add', ...billing)).stdout).toMatch(
      /topic +refunds-… +User:billing +allow +read[^]*4 ACLs were added/,
    )
    expect(new Set(await listed())).toEqual(new Set(expected))
    expect((await acl('remove', '--yes', ...billing)).stdout).toBe('4 ACLs were removed.\n')
  })

  it.each([
    ['--for queue --topic jobs', 'The ACLs for "queue" require --group.'],
    [
      '--for producer --topic a --group g',
      'do not use --group.\nThe parameters of this kind are --topic, --transactional-id.',
    ],
    ['--for producer --topic a --allow read', 'cannot be used with'],
    ['--for producer --topic a --prefixed', "'orders-*'"],
    ['--for producer --topic a,', 'non-empty'],
    ['--topic a --output b --allow read', 'require --for'],
    ['--for everything', Object.keys(APPLICATION_ACLS).join(', ')],
  ])('refuses %s', async (args, message) => {
    const { code, stderr } = await acl('add', '--user', 'ann', ...args.split(' '))
    expect(stderr).toContain(message)
    expect(code).toBe(2)
  })

  it('says what is missing or wrong in an ACL', async () => {
    expect(await acl('add', '--user', 'ann', '--allow', 'read')).toMatchObject({ code: 2 })
    expect((await acl('add', '--topic', 't', '--allow', 'read')).stderr).toContain('--user ann')
    expect((await acl('add', '--topic', 't', '--user', 'ann')).stderr).toContain('--allow read,write')
    expect((await acl('add', '--topic', 't', '--group', 'g', '--user', 'ann', '--allow', 'read')).code).toBe(2)
    expect((await acl('add', '--topic', 't', '--user', 'ann', '--allow', 'fly')).stderr).toContain('read')
  })
})

it("refuses a prefix that covers another user's streams application, unless it is granted explicitly", async () => {
  const add = (name: string) => acl('add', '--for', 'streams', '--user', name, '--name', name)
  const stderr = expect.stringContaining('prefix sales- also allow')
  expect(await add('sales-eu')).toMatchObject({ code: 0, stderr: '' })
  expect(await add('sales')).toMatchObject({ code: 1, stderr })
  expect(await cluster.client.admin.acls.list({ principal: 'User:sales' })).toEqual([])
  const explicit = await acl('add', '--topic', 'sales-', '--prefixed', '--user', 'sales', '--allow', 'read,delete')
  expect(explicit.code).toBe(0)
  for (const name of ['sales', 'sales-eu']) expect(await add(name)).toMatchObject({ code: 0, stderr: '' })
  expect(await add('sales-us')).toMatchObject({ code: 1, stderr })
})
