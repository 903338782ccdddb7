// The program of the chart's hooks and auxiliary containers. It comes from a ConfigMap and imports only Node's modules,
// so that the chart works with the image of any release.
import { lookup } from 'node:dns/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { checkChange, checkRelease } from './check.ts'
import { CONFIG_DIRECTORY, CONFIG_FILE, keyFiles, podFiles, type Sources } from './pod-files.ts'
import { awaitDns, removeDrainedNodes, writeFiles } from './pod-start.ts'
import { nodeLabel } from './probes.ts'
import type { Change } from './refusals.ts'
import { installedShape, podHost, print, readFiles, type Release, setting } from './release.ts'

const KEY_INTERVAL_MS = 10_000

const { POD_NAME = '', POD_IPS = '', NODE_NAME = '', MILLRACE_COMMAND_CONFIG } = process.env
const ordinal = Number(POD_NAME.split('-').at(-1))
const chart = readFiles('/etc/millrace-chart')
const release = JSON.parse(String(chart.get('release.json'))) as Release

function readSources(): Sources {
  return { release, common: chart.get(CONFIG_FILE) as Buffer, secrets: readFiles('/etc/millrace-secrets') }
}

async function prepare(): Promise<void> {
  const { rackLabel, processes } = release
  const rack = rackLabel && (await nodeLabel(nodeUrl(), rackLabel, readFiles('/etc/millrace-account')))
  const files = podFiles(readSources(), ordinal, rack)
  writeFiles(CONFIG_DIRECTORY, files)
  for (const directory of setting(files.get(CONFIG_FILE), 'log.dirs').split(','))
    removeDrainedNodes(directory.trim(), processes)
  const host = podHost(release, ordinal)
  print(`Waiting until ${host} resolves to ${POD_IPS}.`)
  const resolve = async (): Promise<string[]> => (await lookup(`${host}.`, { all: true })).map(({ address }) => address)
  if (!(await awaitDns(POD_IPS.split(','), { resolve, sleep, now: () => performance.now() })))
    print('DNS still lacks the address, and the node starts anyway. Check the DNS server and the value clusterDomain.')
}

function nodeUrl(): string {
  const { KUBERNETES_SERVICE_HOST: host = '', KUBERNETES_SERVICE_PORT: port } = process.env
  return `https://${host.includes(':') ? `[${host}]` : host}:${port}/api/v1/nodes/${NODE_NAME}`
}

/** Passes renewed certificates on to the node, which reloads them. */
async function renewKeys(): Promise<void> {
  process.on('SIGTERM', () => process.exit(0))
  for (;;) {
    await sleep(KEY_INTERVAL_MS)
    try {
      writeFiles(CONFIG_DIRECTORY, keyFiles(readSources(), ordinal))
    } catch (error) {
      print(`The node keeps its certificate. ${(error as Error).message}`)
    }
  }
}

async function check(kind: Change['kind']): Promise<void> {
  const problems = await checkChange(readSources(), kind, installedShape(readFiles('/etc/millrace-installed')))
  if (problems.length > 0) fail(`The ${kind} was refused, and no pod was stopped.`, ...problems)
}

async function test(): Promise<void> {
  const problems = await checkRelease(release, { hasLogin: MILLRACE_COMMAND_CONFIG !== undefined })
  if (problems.length > 0) fail(...problems)
}

function fail(...lines: readonly string[]): void {
  print(lines.join('\n'))
  process.exitCode = 1
}

const COMMANDS = { prepare, keys: renewKeys, upgrade: () => check('upgrade'), rollback: () => check('rollback'), test }

await COMMANDS[process.argv[2] as keyof typeof COMMANDS]().catch((error: Error) => fail(error.message))
