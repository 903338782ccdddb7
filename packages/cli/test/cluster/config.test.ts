import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest'
import { nodeSettings } from '../../src/node-settings.ts'
import { jsonLines, run } from '../command.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-config-'))
const file = join(directory, 'server.properties')
writeFileSync(file, '# a node\nlog.retention.ms=1000\nnum.partitions=2\nlog.segment.bytes=1073741824\nnode.id=4\n')

afterEach(() => void vi.unstubAllEnvs())
afterAll(() => rmSync(directory, { recursive: true }))

describe('the settings of a node', () => {
  it('prefer a flag to the environment, and the environment to the file', () => {
    vi.stubEnv('KAFKA_NUM_PARTITIONS', '3')
    vi.stubEnv('MILLRACE_LOG_RETENTION_MS', '2000')
    const { settings } = nodeSettings({ config: file, override: ['log.retention.ms=3000'] })
    const found = ['log.retention.ms', 'num.partitions', 'node.id'].map((key) => settings.get(key))
    expect(found.map((setting) => [setting?.value, setting?.origin])).toEqual([
      ['3000', '--override'],
      ['3', 'KAFKA_NUM_PARTITIONS'],
      ['4', `${file}:5`],
    ])
  })

  it('are complete with the variables of a Kafka container alone', () => {
    vi.stubEnv('KAFKA_NODE_ID', '1')
    vi.stubEnv('KAFKA_PROCESS_ROLES', 'broker')
    vi.stubEnv('KAFKA_CONTROLLER_QUORUM_VOTERS', '2@other:9093')
    vi.stubEnv('KAFKA_ADVERTISED_LISTENERS', 'PLAINTEXT://localhost:9092')
    vi.stubEnv('KAFKA_LOG_DIRS', '/data')
    const { config, problems } = nodeSettings({})
    expect(problems).toEqual([])
    expect(config?.listeners).toMatchObject([
      { bind: { host: '0.0.0.0', port: 9092 }, advertised: { host: 'localhost', port: 9092 } },
    ])
  })

  it('keep a directory that an earlier version made from a file in Latin-1', () => {
    const [latin1, used] = [join(directory, 'latin1.properties'), join(directory, 'caf\uFFFD')]
    writeFileSync(latin1, `log.dirs=${join(directory, 'café')}, ${directory}/other\n`, 'latin1')
    const directories = (): string | undefined => nodeSettings({ config: latin1 }).settings.get('log.dirs')?.value
    expect(directories()).toBe(`${directory}/café, ${directory}/other`)
    mkdirSync(used)
    writeFileSync(join(used, 'meta.properties'), '')
    expect(directories()).toBe(`${used}, ${directory}/other`)
  })

  it('fail startup and name the variable if its value is invalid or its name is misspelled', async () => {
    vi.stubEnv('KAFKA_NUM_PARTITIONS', 'many')
    vi.stubEnv('MILLRACE_LOG_RETENTON_MS', '1')
    const { code, stderr } = await run(['server', '--config', file, '--override', 'node.id=x'])
    expect(stderr).toContain('KAFKA_NUM_PARTITIONS: num.partitions=many: must be an integer')
    expect(stderr).toContain(
      'MILLRACE_LOG_RETENTON_MS: unknown key "log.retenton.ms": did you mean "log.retention.ms"?',
    )
    expect(stderr).toContain('--override: node.id=x: ')
    expect(code).toBe(1)
  })
})

describe('millrace config explain', () => {
  it('shows what is not the default, where it comes from, and what it means', async () => {
    vi.stubEnv('KAFKA_NUM_PARTITIONS', '3')
    const { code, stdout } = await run(['config', 'explain', '--config', file])
    expect(code).toBe(0)
    expect(stdout).toContain('num.partitions=3\n  from KAFKA_NUM_PARTITIONS; the default is 1\n  ')
    expect(stdout).toContain(`log.retention.ms=1000\n  from ${file}:2; `)
    expect(stdout).not.toContain('log.segment.bytes')
  })

  it('shows one setting, and all of them as JSON', async () => {
    const [one] = jsonLines(await run(['config', 'explain', 'log.segment.bytes', '--json']))
    expect(one).toMatchObject({ key: 'log.segment.bytes', value: '1073741824', origin: null, hasEffect: true })
    const all = jsonLines(await run(['config', 'explain', '--all', '--json', '--config', file]))
    expect(all.length).toBeGreaterThan(200)
    expect(all.every(({ meaning }) => meaning !== '')).toBe(true)
  })

  it('hides passwords, and reports invalid settings afterwards', async () => {
    const args = ['--override', 'ssl.key.password=hush', '--override', 'num.partitions=-1']
    const { code, stdout, stderr } = await run(['config', 'explain', ...args])
    expect(stdout).toContain('ssl.key.password=(hidden)')
    expect(stdout + stderr).not.toContain('hush')
    expect(stderr).toContain('--override: num.partitions=-1: ')
    expect(stderr).toContain('--override ssl.key.password: other users of this machine can see')
    expect(stderr).toContain('MILLRACE_SSL_KEY_PASSWORD')
    expect(code).toBe(1)
  })

  it('names the node setting that gives a topic setting its default', async () => {
    const { code, stderr } = await run(['config', 'explain', 'retention.ms'])
    expect(stderr).toContain('millrace config explain log.retention.ms')
    expect(code).toBe(2)
  })

  it('names the nearest setting if there is none with this name', async () => {
    const { code, stderr } = await run(['config', 'explain', 'num.partition'])
    expect(stderr).toBe('There is no setting "num.partition".\nDid you mean num.partitions?\n')
    expect(code).toBe(2)
  })
})
