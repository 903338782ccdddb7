import { VERSION } from '@millrace/base'
import { describe, expect, it, vi } from 'vitest'
import { withProgramName } from '../../src/program-name.ts'
import { run } from '../command.ts'

describe('the command line', () => {
  it('lists its commands with --help, and prints its version', async () => {
    const help = await run(['--help'])
    expect(help.code).toBe(0)
    for (const name of ['server', 'dev', 'topic', 'produce', 'consume', 'group', 'health'])
      expect(help.stdout).toMatch(new RegExp(`^  ${name} `, 'm'))
    const version = await run(['--version'])
    expect(version).toMatchObject({ code: 0, stdout: `${VERSION} (commit unknown)\n`, stderr: '' })
  })

  it('refers to each command in messages the way it is started in a checkout', async () => {
    const { stdout } = await run(['--help'])
    const names = [...stdout.matchAll(/^ {2}([a-z]+) /gm)]
      .map(([, name = '']) => name)
      .filter((name) => name !== 'help')
    expect(names).toContain('quorum')
    vi.stubEnv('npm_package_name', 'millrace')
    const messages = names.map((name) => withProgramName(`Run: millrace ${name}`))
    vi.unstubAllEnvs()
    expect(messages).toEqual(names.map((name) => `Run: npm run -s millrace -- ${name}`))
  })

  it.each([
    [['nonsense'], /unknown command 'nonsense'\nThe commands are server, dev, console, demo, topic/],
    [['topics'], /Did you mean "millrace topic"/],
    [
      ['connect', '--config', '/dev/null', '--override', 'log.retention.hours=90m'],
      /^log.retention.hours=90m is not a whole number of hours\.\n/,
    ],
    [['dev', '--connect', '70000'], /there is no port 70000/],
    [['dev', '--topic', 'a', '--topic', 'b,c'], /--topic: topic name "b,c" must[^]*repeat the option/],
    [['dev', '--host', ''], /--host: this machine cannot listen on ""/],
    [['dev', '--advertise', 'PLAINTEXT://kafka:9092'], /is not host or host:port/],
    [['dev', '--advertise', '0.0.0.0'], /clients cannot connect to 0.0.0.0[^]*--host 0.0.0.0/],
    [['dev', '--advertise', 'kafka:0'], /there is no port 0/],
    [['dev', '--advertise', 'kafka:65535', '-n', '2'], /there is no port 65536/],
    [['dev', '--advertise', 'localhost', '--advertise', 'kafka'], /kafka needs a port of its own/],
    [['console', '--connect', 'connect-1:8083'], /"connect-1:8083" is not a valid URL[^]*--connect http:/],
    [['console', '--listener', 'here'], /"here" is not host:port[^]*127.0.0.1:8080/],
    [['registry', '--listener', 'here'], /"here" is not host:port[^]*127.0.0.1:8081/],
    [['dev', '--connectors', '/nowhere/at/all'], /no such file[^]*Write \[\{ "name": /],
    [['group', 'reset', 'g', '--to-earliest'], /unknown command 'reset'\nDid you mean "millrace group reset-offsets"/],
    [['topic', 'update', 't'], /Did you mean "millrace topic alter"/],
    [['topic', 'reset', 't'], /unknown command 'reset'\nThe commands are create/],
    [['consume'], /missing required argument 'topic'/],
    [['consume', 't', '--nonsense'], /unknown option '--nonsense'\n\(millrace consume --help lists the options\)/],
    [['topic', 'create', 't', '--nonsense'], /\(millrace topic create --help lists the options\)/],
    [['consume', 't', '--tail', '3', '--from', 'latest'], /'--tail <count>' cannot be used with option '-f, --from/],
    [['topic', 'create', '--topic', 't', '--config', 'nothing'], /"nothing" is not key=value/],
    [['consume', '--topic=t', '--from', 'yesterday'], /"yesterday" is not a valid position/],
    [['topic', 'list', '--bootstrap-server', 'nowhere'], /"nowhere" is not host:port/],
    [['consume', 't', '--max-messages', 'many'], /It must be a non-negative integer/],
    [['consume', 't', '--from', '2026-02-30'], /"2026-02-30" is not a valid position/],
    [['topic', 'delete-records', 't'], /required option '--before/],
    [['consume', 't', '--count', 'many'], /It must be a non-negative integer/],
    [['consume', 't', '--count', ''], /It must be a non-negative integer/],
    [['produce', 't', '--acks', '2'], /Allowed choices are all, 1, 0/],
    [['consume', 't', '--from', 'yesterday'], /"yesterday" is not a valid position[^]*Use earliest, latest, offset:N/],
    [['consume', 't', '--from', 'offset:99999999999999999999'], /is not a valid position/],
    [['produce', 't', '--key', 'k'], /--key needs --value/],
    [['topic', 'create', 't', '--config', 'nothing'], /"nothing" is not key=value/],
    [['topic', 'describe'], /No topic was given[^]*--unavailable-partitions/],
    [['topic', 'alter', 't'], /There is nothing to change[^]*Use --partitions/],
    [['group', 'describe'], /No group was given[^]*millrace group list/],
    [['group', 'describe', 'g', '--all'], /--all cannot be combined with group names/],
    [['group', 'describe', 'g', '--members', '--state'], /--members and --state cannot be combined/],
    [['group', 'list', '--state', 'stable,asleep'], /"asleep" is unknown[^]*Stable, Empty/],
    [['group', 'delete'], /missing required argument 'groups'/],
    [['restore', '--topic', 'a', '--topic', 'b'], /It is already "a"/],
    [['acl', 'add', '--group', 'a', '--group', 'b'], /It is already "a"/],
    [['group', 'reset-offsets', 'g', '--all-topics'], /No new offset was given[^]*--to-earliest/],
    [['group', 'reset-offsets', 'g', '--to-latest'], /No topic was given[^]*--all-topics/],
    [['group', 'reset-offsets', 'g', '--to-latest', '--all-topics', '--topic', 't'], /--all-topics and --topic cannot/],
    [['group', 'reset-offsets', 'g', '--to-latest', '--to-earliest', '--all-topics'], /More than one new offset/],
    [['group', 'reset-offsets', 'g', '--to-latest', '--topic', 't:1,x'], /"t:1,x" is not a topic/],
    [['group', 'reset-offsets', 'g', '--to-offset', '-1', '--all-topics'], /It must be a non-negative integer/],
    [['group', 'reset-offsets', 'g', '--shift-by', '1.5', '--all-topics'], /It must be an integer, such as 10 or -10/],
    [['group', 'reset-offsets', 'g', '--by-duration', 'PT', '--all-topics'], /"PT" is not a duration[^]*P1DT2H30M/],
    [['group', 'reset-offsets', 'g', '--to-datetime', 'monday', '--all-topics'], /"monday" is not a valid time/],
    [['group', 'reset-offsets', 'g', '--from-file', '/nowhere/at/all'], /no such file/],
    [['group', 'reset-offsets', 'g', '--to-latest', '--all-topics', '--dry-run', '--execute'], /cannot be combined/],
    [['topic', 'list', '-b', 'nowhere'], /--bootstrap: "nowhere" is not host:port[^]*127.0.0.1:9092/],
    [['topic', 'list', '-b', ','], /--bootstrap: the list of broker addresses is empty/],
  ])('exits with 2 for %j and says what is wrong', async (args, problem) => {
    const { code, stdout, stderr } = await run(args)
    expect(stderr).toMatch(problem)
    expect(stderr).not.toMatch(/\n\s+at /)
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' })
  })

  it.each([
    [['acl', 'add', '--topic', 'a', '--topic', 'b', '--topic=c'], ['--topic']],
    [
      ['consume', 't', '-p', '0', '--partition', '1', '--from', 'latest', '--from-beginning'],
      ['--partition', '--from'],
    ],
    [['topic', 'list', '--bootstrap-server', 'a:1', '--bootstrap-server', 'b:1'], ['--bootstrap']],
    [['topic', 'list', '-b', 'a:1', '--broker-list', 'a:1', '--json', '--json'], []],
    [['topic', 'create', 't', '--config', 'a=1', '--config', 'b=2'], []],
  ])('warns if a value of %j is replaced by a later one', async (args, options) => {
    const { stderr } = await run([...args, '--help'])
    const warnings = options.map((option) => `${option} was given more than once; the last value is used.\n`)
    expect(stderr).toBe(warnings.join(''))
  })

  it('accepts the option names that Kafka’s tools use for the properties file', async () => {
    for (const args of [
      ['consume', 't', '--consumer.config'],
      ['produce', 't', '--value', 'x', '--producer.config'],
    ])
      expect((await run([...args, '/nowhere/at/all'])).stderr).toContain('/nowhere/at/all cannot be read')
  })
})
