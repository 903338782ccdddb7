import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { createTestCluster } from '@millrace/testing'
import { afterAll, describe, expect, it } from 'vitest'
import { givenSettings } from '../../src/client-settings.ts'
import { nodeSettings } from '../../src/node-settings.ts'
import { temporaryFiles } from '../apply/fixtures.ts'
import { connectTo, input, jsonLines, propertiesFile, run, start } from '../command.ts'

const { directory, write } = temporaryFiles()
const cluster = await createTestCluster({ secured: true, console: true, properties: { 'cluster.name': 'staging' } })
afterAll(() => cluster.close())
const command = (args: readonly string[], stdin = '') => run([...args, ...connectTo(cluster)], input([stdin]))
const failure = (text: string, code = 1) => ({ code, stderr: expect.stringContaining(text) })

describe('security init', () => {
  const init = (name: string, ...args: string[]) => run(['security', 'init', join(directory, name), ...args])
  const settings = (name: string) => givenSettings(join(directory, `${name}.properties`))

  it('configures the name, registry, console and bucket', async () => {
    const bucket = join(directory, 'my bucket')
    const { stdout } = await init('local', '--registry', '--console', '--bucket', bucket, '--name', 'Köln\\1')
    expect(stdout).toContain('Console: https://127.0.0.1:9292\n')
    expect(existsSync(bucket)).toBe(true)
    expect(nodeSettings({ config: join(directory, 'local/node-2.properties') }).problems).toEqual([])
    expect(settings('local/node-2')).toMatchObject({ 'cluster.name': 'Köln\\1', 'console.listener': '127.0.0.1:9293' })
    expect(settings('local/admin')['schema.registry.url']).toMatch(/^https:\/\/127.0.0.1:9192,.*:9194$/)
  })

  it('adds them to existing files, and keeps them for new nodes', async () => {
    await init('hosts', '--hosts', 'a,b', '--name', 'old')
    const edited = `${readFileSync(join(directory, 'hosts/node-1.properties'), 'utf8')}schema.registry.listener=:7000\n`
    write(edited, 'hosts/node-1.properties')
    await init('hosts', '--registry', '--bucket', 's3://b/p', '--name', 'new')
    expect(settings('hosts/admin')['schema.registry.url']).toBe('https://a:7000,https://b:8081')
    await init('hosts', '--hosts', 'a,b,c')
    expect(settings('hosts/node-3')).toMatchObject({
      'cluster.name': 'new',
      'remote.log.storage.url': 's3://b/p',
      'schema.registry.listener': ':8081',
    })
  })

  it.each(['', 'gs://bucket', 's3://key:secret@bucket'])('writes nothing for the bucket "%s"', async (url) => {
    expect(await init('refused', '--bucket', url)).toMatchObject(failure('--bucket', 2))
    expect(existsSync(join(directory, 'refused'))).toBe(false)
  })
})

describe('user properties', () => {
  it("writes a file that logs in, without the administrator's credentials", async () => {
    const password = 'a"b\\c; ü$&'
    await command(['user', 'add', 'alice'], password)
    const more = 'schema.registry.url=https://a:1,https://admin:hunter,@x@b:2\nbasic.auth.user.info=admin:hunter\n'
    const own = write(readFileSync(propertiesFile(cluster), 'utf8') + more, 'own.properties')
    const file = write('old', 'alice.properties')
    const args = ['user', 'properties', 'alice', '--command-config', own, '-o']
    expect(await run([...args, own], input([password]))).toMatchObject(failure('your own login', 2))
    expect(await run([...args, file], input(['wrong']))).toMatchObject(failure('millrace user add alice'))
    expect(readFileSync(file, 'utf8')).toBe('old')
    expect(await run([...args, file], input([password]))).toMatchObject({ code: 0 })
    expect(statSync(file).mode & 0o777).toBe(0o600)
    expect(readFileSync(file, 'utf8')).not.toContain('hunter')
    expect(givenSettings(file)['schema.registry.url']).toBe('https://a:1,https://b:2')
    expect(await run(['topic', 'create', 't', '--command-config', file])).toMatchObject(failure('--user alice'))
  })
})

describe('apply --rotate-password', () => {
  const file = write({ users: { one: { password: { file: 'one.txt' } }, two: { password: { file: 'two.txt' } } } })
  const accepts = async (user: string, password: string) =>
    (await command(['user', 'properties', user], password)).code === 0

  it('changes one password, and needs no other', async () => {
    for (const user of ['one', 'two']) await command(['user', 'add', user], 'old')
    write('new', 'one.txt')
    expect(await command(['apply', file, '--yes', '--rotate-password', 'one'])).toMatchObject({ code: 0 })
    expect([await accepts('one', 'new'), await accepts('one', 'old'), await accepts('two', 'old')]).toEqual([
      true,
      false,
      true,
    ])
  })

  it('fails if it would not rotate the password', async () => {
    const args = ['apply', file, '--yes', '--rotate-password']
    expect(await command([...args, 'three'])).toMatchObject(failure('does not declare'))
    expect(await command([...args, 'one', '--skip', 'users'])).toMatchObject(failure('are skipped'))
  })
})

it('the name of a cluster can be changed, and the commands and the console show it', async () => {
  await expect.poll(async () => (await fetch(cluster.console)).text(), { timeout: 30_000 }).toContain('· staging')
  await command(['cluster', 'name', 'production'])
  expect((await command(['cluster', 'name'])).stdout).toBe('production\n')
  expect((await command(['cluster', 'describe'])).stdout).toContain('Cluster name: production')
  const apply = start(['apply', write({ topics: { t: {} } }, 't.yaml'), ...connectTo(cluster)], { terminal: ['stdin'] })
  expect((await apply.ended).stderr).toContain('to cluster production (')
  expect(jsonLines(await command(['cluster', 'name', '', '--json']))).toMatchObject([{ name: 'staging' }])
})
