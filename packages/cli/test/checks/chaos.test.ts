import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { run } from '../command.ts'

const directory = mkdtempSync(join(tmpdir(), 'millrace-chaos-test-'))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

describe('millrace chaos', () => {
  it.each([
    [['--faults', 'wiped'], /"wiped" is unknown[^]*The faults are kill, pause/],
    [['--faults', 'pauze'], /Did you mean pause/],
    [['--faults', ','], /--faults: "" is unknown/],
    [['--nodes', '2'], /2 nodes cannot tolerate a node failure[^]*--nodes 3/],
    [['--minutes', '0'], /It must be a positive number/],
    [['--node-config', 'flush.mode=never'], /--node-config: .*flush\.mode/],
    [['--node-config', 'flush.mod=fsync'], /--node-config: .*flush\.mod/],
    [['--node-config', 'log.dirs=/data'], /log\.dirs cannot be set/],
    [['-b', '127.0.0.1:1', '--node-config', 'flush.mode=fsync'], /cannot change a cluster that is already running/],
    [['--topic-config', 'retention.ms=1s'], /deleted records would count as lost/],
    [['--workload', 'missing.ts'], /"missing\.ts" does not exist/],
    [['--expect-down', '1'], /Use it with -b/],
    [['--containers', 'a'], /Add -b host:port/],
    [['-b', '127.0.0.1:1', '--in', 'processes'], /your cluster is already running/],
    [['-b', '127.0.0.1:1', '--faults', 'kill'], /Name its containers with --containers/],
    [['--in', 'processes', '--faults', 'power-cut', '--out', directory], /power-cut is not possible in processes/],
  ])('refuses %j, and says what to do', async (args, problem) => {
    const { code, stdout, stderr } = await run(['chaos', ...args])
    expect(stderr).toMatch(problem)
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' })
    expect(readdirSync(directory)).toEqual([])
  })

  it('refuses a variable with a bad value, and names the variables that it ignores', async () => {
    vi.stubEnv('MILLRACE_CI_SKIP', 'wine')
    vi.stubEnv('MILLRACE_DEFAULT_REPLICATION_FACTOR', '3')
    vi.stubEnv('MILLRACE_LOG_DIRS', '/data')
    vi.stubEnv('MILLRACE_MIN_INSYNC_REPLICAS', 'many')
    const { code, stderr } = await run(['chaos', '--out', join(directory, 'never')])
    vi.unstubAllEnvs()
    expect(stderr).toMatch(
      /^Ignored MILLRACE_CI_SKIP: .*\nIgnored MILLRACE_LOG_DIRS: .*\nMILLRACE_MIN_INSYNC_REPLICAS: /,
    )
    expect(code).toBe(2)
  })

  it('takes the settings of the connection from the same variable as other commands', async () => {
    vi.stubEnv('MILLRACE_COMMAND_CONFIG', join(directory, 'missing.properties'))
    const { code, stderr } = await run(['chaos', '-b', '127.0.0.1:1', '--out', join(directory, 'never')])
    vi.unstubAllEnvs()
    expect(stderr).toContain('missing.properties cannot be read')
    // The exit code 1 would say that the cluster has failed the test.
    expect(code).toBe(3)
  })
})
