import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { aclsFor, createTestCluster } from '@millrace/testing'
import { afterAll, describe, expect, it } from 'vitest'
import { runProcess } from '../cli-process.ts'
import { connectTo, propertiesFile } from '../command.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-chaos-test-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

describe('millrace chaos', () => {
  it('runs its clients against an existing cluster, reports the result, and cleans up', async () => {
    await using cluster = await createTestCluster({ nodes: 3, topics: { orders: {} } })
    const login = await cluster.addApplication({ kind: 'chaos' })
    const out = join(directory, 'own')
    const { code, stdout } = await runProcess(['chaos', ...connectTo(login), '-m', '0.05', '--out', out, '--json'])
    const report = JSON.parse(stdout)
    expect(report).toMatchObject({
      verdict: 'inconclusive',
      reasons: [expect.stringContaining('No fault was observed')],
      environment: 'own',
      violations: [],
      faults: [],
      skipped: [],
    })
    expect(report.operations).toBeGreaterThan(100)
    expect(report.system.brokers[2]).toMatchObject({
      product: `Millrace ${report.version}`,
      settings: { 'flush.mode': expect.any(String) },
    })
    expect(report.system.topics[0]).toMatchObject({ replicas: 3, settings: { 'min.insync.replicas': '2' } })
    expect(code).toBe(3)
    expect(readdirSync(out).toSorted((a, b) => (a < b ? -1 : 1))).toEqual([
      'clients.log',
      'history.jsonl',
      'report.html',
      'report.json',
    ])
    const topics = (await cluster.client.admin.listTopics()).map(({ name }) => name)
    expect(topics.filter((name) => !name.startsWith('__'))).toEqual(['orders'])
    expect(await cluster.client.admin.groups.list()).toEqual([])
  })

  it('refuses to expect the outage of a broker that does not exist', async () => {
    await using cluster = await createTestCluster()
    const { code, stderr } = await runProcess(['chaos', '-b', cluster.bootstrap.join(), '--expect-down', '1,7'])
    expect(stderr).toContain('"7" is not a running broker')
    expect(code).toBe(2)
  })

  it('fails if the writes of an existing cluster stay slower than the goal', async () => {
    await using cluster = await createTestCluster({ nodes: 3 })
    const login = await cluster.addApplication({ kind: 'chaos' })
    const limits = ['--latency-goal', '1ms', '--max-recovery', '0', '--out', join(directory, 'slow')]
    const { code, stdout } = await runProcess(['chaos', ...connectTo(login), '-m', '0.05', ...limits])
    expect(stdout).toMatch(/^Failed: 0 lost.*^slow-recovery: .*^latency .*^slow writes from /ms)
    expect(code).toBe(1)
  })

  it.each(aclsFor({ user: 'chaos', kind: 'chaos' }))(
    'names the missing ACL $operation on a $resourceType',
    async (missing) => {
      const acls = aclsFor({ user: 'chaos', kind: 'chaos' }).filter((acl) => !isDeepStrictEqual(acl, missing))
      await using cluster = await createTestCluster({ users: { chaos: 'secret' }, acls })
      const file = propertiesFile(cluster.login('chaos'))
      const { code, stderr } = await runProcess([
        'chaos',
        '--command-config',
        file,
        '-m',
        '0.02',
        '--out',
        join(directory, 'denied'),
      ])
      const isCluster = missing.resourceType === 'cluster'
      const resource = isCluster ? '--cluster' : `--${missing.resourceType} \\S+`
      expect(stderr).toMatch(new RegExp(`millrace acl add --user chaos ${resource} --allow ${missing.operation}`))
      expect(code).toBe(3)
    },
  )
})
