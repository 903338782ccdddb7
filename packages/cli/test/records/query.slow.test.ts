import { createTestCluster, type TestCluster } from '@millrace/testing'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { ended, CLI, startProcess, watchOutput } from '../cli-process.ts'
import { connectTo, type Ended, jsonLines, run, start } from '../command.ts'

let cluster: TestCluster

beforeAll(async () => {
  const records = Array.from({ length: 20 }, (_, at) => ({
    key: `c-${at % 4}`,
    value: { id: at, status: at % 2 === 0 ? 'new' : 'paid', note: 'a, "b"' },
    timestamp: Date.UTC(2026, 0, 31, 12, at),
  }))
  cluster = await createTestCluster({ nodes: 1, topics: { orders: { partitions: 2, records }, 'page.views': {} } })
})
afterAll(() => cluster.close())

function query(...args: string[]): Promise<Ended> {
  return run(['query', ...args, ...connectTo(cluster)])
}

describe('millrace query', () => {
  it('prints a table, and says on standard error what it has read', async () => {
    const { code, stdout, stderr } = await query("select value->>'status' as status, count(*) from orders group by 1")
    expect(stdout).toBe('status  count(*)\nnew           10\npaid          10\n')
    expect(stderr).toBe('Read 20 of 20 records of orders, 900 B, from 2026-01-31T12:00:00Z to 2026-01-31T12:19:00Z.\n')
    expect(code).toBe(0)
  })

  it('prints JSON and CSV for other programs', async () => {
    const sql = "select key, value, 9007199254740993 as large from orders where value->>'id' = 5"
    const json = await query(sql, '--json')
    expect(json.stdout).toBe(
      '{"key":"c-1","value":{"id":5,"status":"paid","note":"a, \\"b\\""},"large":9007199254740993}\n',
    )
    expect((await query(sql, '--csv')).stdout).toBe(
      'key,value,large\nc-1,"{""id"":5,""status"":""paid"",""note"":""a, \\""b\\""""}",9007199254740993\n',
    )
    expect((await query('select key, value from orders where 0', '--csv')).stdout).toBe('key,value\n')
  })

  it('says on standard error what it has left out, with --json as JSON', async () => {
    await cluster.client.admin.createTopic({ name: 'saved', partitions: 1 })
    const values = ['{"total":10}', "{'total': 30}", Buffer.from('{"name":"Zoë","total":7}', 'latin1')]
    await cluster.client.producer().sendAll(values.map((value) => ({ topic: 'saved', value })))
    const sql = "select sum(value->>'total') as total from saved"
    expect(await query(sql)).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('--skip-undecodable'),
    })
    expect((await query(sql, '--skip-undecodable')).stderr).toMatch(
      /\n1 value of saved is not JSON.*\n1 value of saved is not UTF-8 text and is shown as hex/,
    )
    const { stdout, stderr } = await query(sql, '--json', '--skip-undecodable')
    expect(stdout).toBe('{"total":10}\n')
    expect(
      stderr
        .split('\n')
        .slice(1, -1)
        .map((line) => JSON.parse(line) as unknown),
    ).toMatchObject([
      { note: { kind: 'not-json', topic: 'saved', count: 1 } },
      { note: { kind: 'not-utf8', topic: 'saved', count: 1 } },
    ])
  })

  it('reads only what the options say', async () => {
    const ids = async (...args: string[]) =>
      jsonLines<{ id: number }>(
        await query("select value->>'id' as id from orders order by time", '--json', ...args),
      ).map(({ id }) => id)
    expect(await ids('--limit', '3')).toEqual([17, 18, 19])
    expect(await ids('--limit', '3', '--from', '2026-01-31T12:05:00Z')).toEqual([5, 6, 7])
    expect(await ids('--from', '2026-01-31T12:05:00Z', '--to', '2026-01-31T12:08:00Z')).toEqual([5, 6, 7])
    expect(await ids('--since', '1m')).toEqual([])
  })

  it.each([
    [['select * from order'], 1, /near "order": syntax error\n.*double quotes/],
    [['select * from ordes'], 1, /no topic ordes\.\nSimilar topics: orders, "page.views"/],
    [['select * from page.views'], 1, /page\.views needs quotation marks/],
    [['select status from orders'], 1, /no such column: status\n.*value->>'name'/],
    [['delete from orders'], 1, /not a query/],
    [['select 1; select 2'], 1, /more than one statement/],
    [['select * from orders', '--max-bytes', '100B'], 1, /reads more than .* of topic orders\.\n.*--max-bytes/],
    [['select * from orders', '--since', 'monday'], 2, /--since: "monday"/],
    [['select * from orders', '--since', '1m', '--from', 'earliest'], 2, /cannot be used with/],
    [['select count(*) from orders', '--follow'], 1, /cannot follow a topic\. It aggregates/],
    [['select * from orders order by key', '--follow'], 1, /cannot follow a topic\. It has "order"/],
  ])('%j is refused', async (args, code, problem) => {
    const ended = await query(...args)
    expect(ended.stderr).toMatch(problem)
    expect(ended.code).toBe(code)
  })

  it('prints CSV that cannot control a terminal, and that other programs get unchanged', async () => {
    const key = "a'b\u001b[2J\nall is well"
    await cluster.client.admin.createTopic({ name: 'hostile', partitions: 1 })
    await cluster.client.producer().send({ topic: 'hostile', key, value: 'x' })
    const args = ['query', 'select key from hostile where offset = 0', '--csv', ...connectTo(cluster)]
    expect((await run(args)).stdout).toBe(`key\n"${key}"\n`)
    const { stdout } = await start(args, { terminal: ['stdout', 'stderr'] }).ended
    expect(stdout).toBe(`key\n${String.raw`a'b\u001b[2J\nall is well`}\n`)
  })

  it('follows a topic with a filter until it is ended', async () => {
    await cluster.client.admin.createTopic({ name: 'live', partitions: 1 })
    const sql = "select value->>'id' as id from live where key = 'a' and value->>'id' > 0"
    const options = ['--follow', '--from', 'earliest', '--value-format', 'json', '--json', '--skip-undecodable']
    const follow = startProcess('query', sql, ...options, ...connectTo(cluster))
    onTestFinished(() => void follow.kill('SIGKILL'))
    const end = ended(follow)
    const output = watchOutput(follow)
    const producer = cluster.client.producer()
    await producer.sendAll([
      { topic: 'live', key: 'a', value: 'tea' },
      { topic: 'live', key: 'a', value: '{"id":1}' },
      { topic: 'live', key: 'b', value: '{"id":2}' },
    ])
    await expect.poll(output).toContain('\n')
    expect(output()).toBe('{"id":1}\n')
    await cluster.client.admin.createPartitions('live', 2)
    await producer.send({ topic: 'live', key: 'a', value: '{"id":3}', partition: 1 })
    await expect.poll(output).toContain('3}\n')
    expect(output()).toBe('{"id":1}\n{"id":3}\n')
    follow.kill('SIGINT')
    const { code, stderr } = await end
    expect(code).toBe(0)
    expect(stderr).toMatch(/could not be decoded.*: partition 0 offset 0: value: it is not JSON/)
  })

  it('ends at once when it is interrupted, and says so with its exit code', async () => {
    const endless = 'with recursive c(x) as (select 1 union all select x + 1 from c) select x from c'
    const args = [CLI, 'query', endless, '--csv', ...connectTo(cluster)]
    const child = spawn(process.execPath, args, { detached: true })
    const end = ended(child)
    await once(child.stdout, 'data')
    // Signal the whole process group, as a terminal does, so that the query's child process receives it too.
    process.kill(-(child.pid as number), 'SIGINT')
    expect(await end).toMatchObject({ code: 130, stderr: '' })
  })
})
