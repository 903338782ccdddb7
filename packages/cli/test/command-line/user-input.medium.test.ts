import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createTestCluster, freePorts, type TestCluster } from '@millrace/testing'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { readOffsets } from '../../src/commands/groups/offsets-file.ts'
import { connectTo, type Ended, input, jsonLines, run } from '../command.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-input-'))
const file = join(directory, 'input')
let cluster: TestCluster

const millrace = (line: string, ...more: string[]): Promise<Ended> =>
  run([...line.split(' '), ...more, ...connectTo(cluster)])

function saved(content: string | Buffer): string {
  writeFileSync(file, content)
  return file
}

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
  await cluster.client.admin.createTopics(['t', '-t', 'lines', 'dead'].map((name) => ({ name, partitions: 1 })))
})
afterEach(() => void vi.unstubAllEnvs())
afterAll(async () => {
  await cluster?.close()
  rmSync(directory, { recursive: true })
})

describe('durations and sizes', () => {
  it.each([
    ['retention.ms', '6M', 'minutes or months'],
    ['retention.ms', '1M 2d', 'minutes or months'],
    ['retention.bytes', '1G', '1GB or 1GiB'],
    ['leader.replication.throttled.rate', '100Mb', 'bits or bytes'],
  ])('%s=%s is refused by the command and by the admin API', async (key, value, problem) => {
    const { admin } = cluster.client
    expect(await millrace('topic alter t --config', `${key}=${value}`)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(problem),
    })
    await expect(admin.alterTopicConfigs('t', { [key]: value })).rejects.toThrow(problem)
    await expect(admin.createTopic({ name: 'new', configs: { [key]: value } })).rejects.toThrow(problem)
  })

  it('are converted by the admin API, and printed in words when they change', async () => {
    const { admin } = cluster.client
    await admin.createTopic({ name: 'units', configs: { 'retention.ms': '1H30M' } })
    await admin.alterTopicConfigs('units', { 'retention.bytes': '2GB' })
    expect((await millrace('topic alter units --delete-config retention.ms,retention.bytes')).stdout).toMatch(
      /was 1 h 30 min \(5400000\), is now the default, 7 days\n.*was 2 GB \(2000000000\), is now the default, no limit/,
    )
    await admin.quotas.alter([{ entity: { user: 'ann' }, quotas: { producer_byte_rate: '1MB' } }])
    expect((await millrace('quota remove producer_byte_rate consumer_byte_rate --user ann')).code).toBe(1)
    expect((await millrace('quota remove --user ann --yes')).stdout).toContain('was 1 MB/s (1000000)')
  })
})

it.each([
  ['topic alter t --delete-config Retention.ms', 'Did you mean retention.ms?'],
  ['topic alter t --config retention.ms=1 --delete-config retention.ms', 'in both'],
  ['group alter g --delete-config share.auto.ofset.reset', 'Did you mean share.auto.offset.reset?'],
  ['topic create many -p 1.000', 'integer'],
  ['quota set producer_byte_rate=500.000 --user a', 'not a valid limit'],
  ['quota set producer_byte_rate=100Mb --user a', 'not a valid limit'],
  ['quota set controller_mutation_rate=1.000 --user a', 'not a valid limit'],
  ['cluster balance --throttle 100Mb', 'bits or bytes'],
  ['acl add --topic t --deny read --user=', 'The user is missing'],
  ['topic create many -p 10001', 'within the limit'],
  ['dead-letters list t --cause typo', 'with the cause "typo"'],
  ['dead-letters show t --at 0:9', 'at 0:9'],
  ['dead-letters send-back t --origin lines --except 0:9', 'no record 0:9'],
  ['dead-letters send-back t --origin lines --cause typo --dry-run', 'with the cause "typo"'],
])('"%s" fails', async (line, problem) => {
  const { code, stderr } = await millrace(line)
  expect(stderr).toContain(problem)
  expect(code).not.toBe(0)
})

it('errors that differ only in an address or a quoted value are one cause, without control characters in a pipe', async () => {
  for (const who of ['ann@a.example "red"', 'bob@b.example "green"'])
    await millrace(
      'produce dead -v x -H __connect.errors.topic=t -H',
      `__connect.errors.exception.message=\u001b[2J ${who}`,
    )
  expect(jsonLines(await millrace('dead-letters list dead --json'))).toMatchObject([{ causes: [{ total: 2 }] }])
  expect((await millrace('dead-letters list dead')).stdout).toContain(String.raw`\u001b[2J`)
})

describe('a file of offsets', () => {
  const tables = [
    't|0|15/t|1|1200',
    't|0|15|/||/t|1|"1,200"|/',
    '|"t"|"0"|"15"//| t | 1 | 1200',
    ' g|t|0|15/\uFEFFg |t|1|1200',
    'sep=|/Offset|Topic|Partition/15|t|0/1200|t|1',
    't|0|15|checked/t|1|1200',
    'g|t|0|15|by Ann/g|t|1|1200|"on 3 May, late"',
    'Offsets of May, final||//topic|lag|partition|offset|note/t|7|0|15|ok/t|9|1|1200',
    'Consumer group|topic|partition|new-offset/g|t|0|15/g|t|1|1200',
  ]

  it.each(tables)('%j is the same with every separator, line end and encoding', (table) => {
    for (const separator of ',;\t')
      for (const end of ['\n', '\r\n', '\r'])
        for (const mark of ['', '\uFEFF']) {
          const text = mark + table.replaceAll('|', separator).replaceAll('/', end)
          for (const bytes of mark === ''
            ? [text]
            : [text, Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()])
            expect(readOffsets(saved(bytes), 'g')).toEqual([
              { topic: 't', partition: 0, offset: 15 },
              { topic: 't', partition: 1, offset: 1200 },
            ])
        }
  })

  it.each(['g,t,1,1,200', ',t,1,5', 'g,t,1,', 't,1,5'])('is refused with the line %j', (line) =>
    expect(() => readOffsets(saved(`g,t,0,1\n${line}`), 'g')).toThrow('line 2'),
  )

  it.each([
    ['Offsets\nt,0,1', /line 1 .* wrong format/],
    ['topic,partition,offset\nt,0,1,200', /line 2 .* wrong format/],
    ['topic,partition,offset,new offset\nt,0,1,2', /has both "offset" and "new offset"/],
    ['t,0,1\nt,1,"2', /Quote Not Closed/],
    [Buffer.from('g,t,0,0\né,t,0,0', 'latin1'), /input cannot be read: line 2 is not text in UTF-8/],
  ])('%j is refused with its cause', (content, cause) => expect(() => readOffsets(saved(content), 'g')).toThrow(cause))

  it('gets a message for other groups', async () => {
    const { code, stderr } = await millrace('group reset-offsets é€ --from-file', saved('é€,t,0,0\nG,t,0,0'))
    expect(stderr).toMatch(/line 2, of group G/)
    expect(code).toBe(0)
  })

  it('is exported without formulas, and read back', async () => {
    const { stdout } = await millrace('group reset-offsets g --topic=-t --to-earliest --dry-run --export')
    expect(stdout).toBe("'-t,0,0\n")
    expect(readOffsets(saved(stdout), 'g')).toMatchObject([{ topic: '-t' }])
  })
})

it.each([
  [{}, 0, 'Moved t-0 to 1. It was on 1.\nMoved lines-0'],
  [{ partition: 4 }, 1, 'topic lines partition 4'],
  [{ replicas: [9] }, 1, 'Nothing was moved'],
  [{ replicas: '1' }, 2, 'Entry 2'],
  [{ topic: 't' }, 2, 'repeats t-0'],
  [{ log_dirs: ['/data'] }, 2, 'millrace disk move'],
])('a reassignment file with %j exits with %d', async (change, exitCode, text) => {
  const entry = { topic: 't', partition: 0, replicas: [1], log_dirs: ['any'] }
  const json = JSON.stringify({ version: 1, partitions: [entry, { ...entry, topic: 'lines', ...change }] })
  const { code, stdout, stderr } = await millrace('topic reassign --wait --reassignment-json-file', saved(json))
  expect(stdout + stderr).toContain(text)
  expect(code).toBe(exitCode)
})

it('produce splits input without LF at CR', async () => {
  await run(['produce', 'lines', ...connectTo(cluster)], input(['a\rb\r']))
  expect(await cluster.records('lines')).toMatchObject([{ value: 'a' }, { value: 'b' }])
})

it('produce does not split a binary record at CR', async () => {
  await cluster.client.admin.createTopic({ name: 'binary', partitions: 1 })
  await run(['produce', 'binary', ...connectTo(cluster)], input(['\b\r\u0010\u0001']))
  expect(await cluster.records('binary')).toMatchObject([{ value: '\b\r\u0010\u0001' }])
})

it('a size that is not a rate cannot mean bits', async () => {
  const { stdout } = await run(['config', 'explain', '--override', 'log.retention.bytes=10Gb'])
  expect(stdout).toContain('log.retention.bytes=10000000000')
})

it.each(['config', 'alter --config share.auto.offset.reset=earliest'])(
  'group %s warns of an unknown group',
  async (line) => {
    await millrace('group reset-offsets billing --topic t --to-earliest')
    expect(await millrace(`group ${line} billing`)).toMatchObject({ code: 0, stderr: '' })
    expect(await millrace(`group ${line} biling`)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('no group biling'),
    })
  },
)

it('topic reassign needs only the permission to alter the cluster', async () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  }
  await using own = await createTestCluster({ nodes: 1, secured: false, properties })
  const command = (line: string): Promise<Ended> => run([...line.split(' '), ...connectTo(own)])
  await command('topic create private')
  await command('acl add --topic private --user ann --allow read')
  await expect.poll(async () => (await command('topic describe private')).code).toBe(1)
  expect(await command('topic reassign private --partition 0=1')).toEqual({
    code: 0,
    stdout: 'Moving private-0 to 1.\n',
    stderr: '',
  })
  expect((await command('topic reassign private --partition 9=1')).code).toBe(1)
})

it.each([
  'produce t --value-format avro --schema',
  'topic reassign --from-file',
  'user add ann --password-file',
  'user import',
  'plan',
])('%s refuses a file that is not in UTF-8', async (line) => {
  const { code, stderr } = await millrace(line, saved(Buffer.from('"café"\n', 'latin1')))
  expect(stderr).toMatch(/input cannot be \w+: .* is not text in UTF-8[^]*Save the file as UTF-8/)
  expect(code).not.toBe(0)
})

it('a path can begin with ~', async () => {
  for (const name of ['HOME', 'USERPROFILE']) vi.stubEnv(name, directory)
  saved('num.partitions=7')
  expect((await run(['config', 'explain', '--config=~/input'])).stdout).toContain('num.partitions=7')
  expect((await millrace('user import ~/input')).stderr).toContain('has no credentials')
})

it.each(['log.dirs=~/data', 'log.dirs=data # big', 'remote.log.storage.url=file:///bucket # shared'])(
  'config explain refuses %s, as a node does',
  async (line) => {
    expect(await run(['config', 'explain', '-c', saved(line)])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`${file}:1`),
    })
  },
)

it('a web page is not mistaken for a worker', async () => {
  const [port] = await freePorts(1)
  await using server = createServer((_, response) => response.end('<!doctype html>'))
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
  expect((await run(['connector', 'list', '--url', `127.0.0.1:${port}`])).stderr).toContain('No worker answers at')
})
