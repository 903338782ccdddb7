import { createTestCluster, freePorts, type TestCluster } from '@millrace/testing'
import { describe, expect, it } from 'vitest'
import { connectTo, jsonLines, run } from '../command.ts'

async function asMonitor(cluster: TestCluster): Promise<readonly string[]> {
  return connectTo(await cluster.addApplication({ kind: 'monitor' }))
}

describe('millrace doctor', () => {
  it('finds nothing wrong in a healthy cluster', async () => {
    await using cluster = await createTestCluster({ nodes: 2, http: true })
    await cluster.client.admin.createTopic({ name: 't', partitions: 2 })
    const { code, stdout } = await run(['doctor', ...(await asMonitor(cluster))])
    expect(stdout).not.toMatch(/PROBLEM|Not checked|acl add/)
    expect(stdout).toMatch(/^ok {6}addresses {4}All advertised addresses can be reached: 127\.0\.0\.1:\d+, /)
    expect(code).toBe(0)
  })

  it('names a client whose writes are rejected, over TLS and with the ACLs of a monitor', async () => {
    const topics = { orders: { configs: { 'cleanup.policy': 'compact' } } }
    await using cluster = await createTestCluster({
      http: true,
      users: { shop: 'secret' },
      acls: [],
      topics,
    })
    await expect(cluster.send('orders', [{ value: 'no key' }])).rejects.toThrow('orders')
    const results = jsonLines(await run(['doctor', '--json', ...(await asMonitor(cluster))]))
    expect(results.filter(({ check }) => check === 'requests')).toMatchObject([
      {
        severity: 'warning',
        message: expect.stringMatching(/1 batch of client .*\(user .* for orders with INVALID_RECORD/),
      },
    ])
  })

  it('checks who owns the bucket, also without an HTTP endpoint', async () => {
    await using cluster = await createTestCluster({ tieredStorage: true })
    const at = ['doctor', '--json', ...(await asMonitor(cluster))]
    const bucket = async () => jsonLines(await run(at)).filter(({ check }) => check === 'bucket')
    await expect.poll(bucket).toMatchObject([{ severity: 'ok' }])
  })

  it('shows the age of the newest restore point, as the console does', async () => {
    await using cluster = await createTestCluster({ nodes: 3, tieredStorage: true, console: true })
    await cluster.client.admin.backUpCluster()
    const results = jsonLines(await run(['doctor', '--json', ...(await asMonitor(cluster))]))
    for (const name of ['backups', 'settings'])
      expect(results.filter(({ check }) => check === name)).toMatchObject([{ severity: 'ok' }])
    const overview = async () => (await fetch(cluster.console)).text()
    await expect.poll(overview, { timeout: 60_000 }).toContain('The newest restore point has the state of')
  })

  it('names the broker that advertises a wrong address, with exit code 1', async () => {
    const [port] = await freePorts(1)
    const properties = { 'advertised.listeners': `PLAINTEXT://127.0.0.1:${port}` }
    await using cluster = await createTestCluster({ nodes: 1, properties })
    const result = await run(['doctor', '--json', '-b', cluster.bootstrap.join(',')])
    expect(result.code).toBe(1)
    expect(jsonLines(result)[0]).toMatchObject({
      check: 'addresses',
      severity: 'problem',
      message: `Broker 1 advertises 127.0.0.1:${port}, but the connection fails (ECONNREFUSED).`,
      fix: expect.stringContaining('advertised.listeners of broker 1') as string,
    })
  })

  it('reports a disk on which the node refuses writes, regardless of its free percentage', async () => {
    const properties = { 'log.dir.min.free.bytes': String(2 ** 52) }
    await using cluster = await createTestCluster({ nodes: 1, http: true, properties })
    const at = ['doctor', '--json', ...(await asMonitor(cluster))]
    const disks = async () => jsonLines(await run(at)).filter(({ check }) => check === 'disks')
    await expect
      .poll(disks)
      .toMatchObject([{ severity: 'problem', message: expect.stringContaining('is full and rejects writes') }])
  })

  it('checks disks also for users who may not see the settings of brokers', async () => {
    const properties = {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    }
    await using cluster = await createTestCluster({ nodes: 1, properties })
    const rule = { resourceType: 'cluster', resourceName: 'kafka-cluster', principal: 'User:ANONYMOUS' } as const
    await cluster.client.admin.acls.create([{ ...rule, operation: 'describe' }])
    const found = async () => jsonLines(await run(['doctor', '--json', '-b', cluster.bootstrap.join(',')]))
    await expect
      .poll(found)
      .toContainEqual(expect.objectContaining({ check: 'settings', message: expect.stringContaining('Not checked') }))
    const findings = await found()
    expect(findings).toContainEqual(expect.objectContaining({ check: 'disks', severity: 'ok' }))
    for (const { message } of findings) expect(message).not.toMatch(/\.\.$/)
  })

  it('reports a dead voter, and a cluster without an active controller', async () => {
    await using cluster = await createTestCluster({ nodes: 3 })
    const login = await asMonitor(cluster)
    const controllers = async () => {
      const found = jsonLines<{ check: string; message: string }>(
        await run(['doctor', '--json', ...login, '-b', cluster.bootstrap[0] as string]),
      )
      return found.filter(({ check }) => check === 'controllers').map(({ message }) => message)
    }
    cluster.kill(3)
    await cluster.advance('10s')
    expect(await controllers()).toEqual([
      'Controller 3 is a voter, but does not respond. Of the 3 voters none may fail.',
    ])
    cluster.kill(2)
    await cluster.advance('10s')
    const [doctor, { stderr }] = await Promise.all([
      run(['doctor', '--json', ...login, '-b', cluster.bootstrap[0] as string]),
      run(['topic', 'create', 'orders', ...connectTo(cluster)]),
    ])
    const found = jsonLines(doctor)
    expect(found.filter(({ check }) => check === 'controllers')).toEqual([found[0]])
    expect(found[0]).toMatchObject({
      message: expect.stringContaining('no active controller'),
      fix: expect.stringContaining('millrace cluster recover'),
    })
    expect(stderr).toMatch(/no active controller.*millrace cluster recover/s)
    expect(stderr).not.toMatch(/tls|sasl/i)
  })

  it('and other commands name the missing controller if the last node has restarted without a quorum', async () => {
    await using cluster = await createTestCluster({ nodes: 3 })
    for (const id of [1, 2, 3]) cluster.kill(id)
    void cluster.start(2).catch(() => undefined)
    const [doctor, list] = await Promise.all([
      run(['doctor', '--json', ...connectTo(cluster)]),
      run(['topic', 'list', ...connectTo(cluster)]),
    ])
    expect(jsonLines(doctor)).toMatchObject([{ check: 'controllers', severity: 'problem' }])
    for (const [code, text] of [
      [doctor.code, doctor.stdout],
      [list.code, list.stderr],
    ]) {
      expect(code).toBe(1)
      expect(text).toMatch(/no active controller.*millrace cluster recover/s)
      expect(text).not.toMatch(/tls|sasl/i)
    }
  })
})
