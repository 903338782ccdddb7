import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Plugins } from '../src/plugins.ts'
import { LOG } from './logs.ts'

const directory = mkdtempSync(join(tmpdir(), 'plugins-'))
const [, program = ''] = process.argv
const loaded: string[] = []

beforeAll(() => {
  Object.assign(globalThis, { loadedPlugins: loaded })
  addPackage('alpha', 'com.example.AlphaSink')
  addPackage('beta', 'com.example.BetaSink')
  addPackage('gamma', 'com.example.OtherSink')
  process.argv[1] = join(directory, 'program.js')
})
afterAll(() => {
  process.argv[1] = program
  rmSync(directory, { recursive: true })
})

function addPackage(name: string, connector: string): void {
  const path = join(directory, 'node_modules', `millrace-connect-${name}`)
  mkdirSync(path, { recursive: true })
  writeFileSync(join(path, 'package.json'), JSON.stringify({ type: 'module', exports: './index.js' }))
  const object = JSON.stringify({ kind: 'sink', name: connector }).replace('}', ',createTask(){}}')
  writeFileSync(join(path, 'index.js'), `loadedPlugins.push('${name}')\nexport const connector = ${object}\n`)
}

it('only the package of the connector is loaded if its name tells which one it is', async () => {
  const plugins = new Plugins([], [], LOG)
  expect((await plugins.find('com.example.BetaSink'))?.name).toBe('com.example.BetaSink')
  expect(loaded).toEqual(['beta'])
  expect((await plugins.find('com.example.OtherSink'))?.name).toBe('com.example.OtherSink')
  const names = (await plugins.all()).map(({ name }) => name)
  expect(names).toEqual(expect.arrayContaining(['com.example.AlphaSink', 'com.example.BetaSink', 'file-source']))
  expect(await plugins.find('com.example.Missing')).toBeNull()
  expect(loaded.toSorted()).toEqual(['alpha', 'beta', 'gamma'])
})

it('the log names each package that is loaded without a setting, and plugin.discovery=only_path loads none', async () => {
  const lines: unknown[] = []
  const log = { ...LOG, info: (fields: object) => void lines.push(fields), child: () => LOG }
  await new Plugins([], [], log).find('com.example.BetaSink')
  expect(lines).toEqual([{ path: join(directory, 'node_modules', 'millrace-connect-beta', 'index.js') }])
  const named = join(directory, 'node_modules', 'millrace-connect-alpha', 'index.js')
  const only = new Plugins([], [named], log, { onlyPaths: true })
  expect(await only.find('com.example.BetaSink')).toBeNull()
  expect((await only.all()).map(({ name }) => name)).toEqual(['file-source', 'file-sink', 'com.example.AlphaSink'])
  expect(lines).toHaveLength(1)
})
