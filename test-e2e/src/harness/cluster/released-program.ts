// The released versions of Millrace, taken from the history of the repository, for tests of upgrades.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Cluster, NodeProgram } from '@millrace/chaos'
import { bundledMain, createDirectory } from '../../../../packages/cli/test/bundle.ts'
import { MILLRACE, millraceFrom } from './node-program.ts'

/** The first release. Its nodes cannot replace a voter while they run. */
export const FIRST_RELEASE = '95b6782'
/** The release from which the shop's cluster is upgraded. */
export const LAST_RELEASE = '651ab63d3'
/** The last build of version 0.2. */
export const RELEASE_0_2 = '2b69e8157'
/** The last build of version 0.1. */
export const RELEASE_0_1 = 'a2b24852'
/** The commits whose data must open in every later version. */
const RELEASES = [
  FIRST_RELEASE,
  'bfbfe45b',
  '3521d7e3',
  '3bae461c',
  RELEASE_0_1,
  RELEASE_0_2,
  '86cf13b44',
  LAST_RELEASE,
] as const

const root = join(import.meta.dirname, '../../../..')
const mains = new Map<string, Promise<string>>()

/** The releases whose commits exist in this clone. A shallow clone may have none. */
export const releases = RELEASES.filter((commit) => hasObject(`${commit}^{commit}`))

/** Returns the program that runs a release's nodes. */
export async function releasedProgram(commit: string): Promise<NodeProgram> {
  return millraceFrom(await releasedMain(commit))
}

/** The entry file of a release's command line. The first call bundles it. */
export function releasedMain(commit: string): Promise<string> {
  const main = mains.get(commit) ?? releasedCheckout(commit).then(bundledMain)
  mains.set(commit, main)
  return main
}

/** Returns a checkout of a release in which the CLI and streams can run. The first call installs it. */
export async function releasedCheckout(commit: string): Promise<string> {
  const directory = join(root, '.cache', `release-${commit}`)
  if (!existsSync(directory)) await createDirectory(directory, (fresh) => install(commit, fresh))
  return directory
}

/** Starts a node again with the current version. */
export async function upgradeNode(cluster: Cluster, id: number): Promise<void> {
  const node = cluster.node(id)
  await node.kill('SIGTERM')
  node.launch(MILLRACE)
  // Wait until the broker has rejoined the cluster, because a node listens before it serves clients.
  await cluster.startAll()
}

/**
 * Translates a path in this checkout to the corresponding path in a release. Early releases keep the streams examples
 * in `test/`. The earliest releases also have every package directly under `packages/`, without group directories.
 */
export function releasedPath(commit: string, path: string): string {
  const has = (directory: string): boolean => hasObject(`${commit}:${directory}`)
  const grouped = has('packages/sdk/streams/examples') ? path : path.replace('streams/examples', 'streams/test/example')
  return has('packages/core') ? grouped : grouped.replace(/^packages\/(?!cli\b)[^/]+/, 'packages')
}

/** The text of a file as it was released. */
export function releasedFile(commit: string, path: string): string {
  return git('show', `${commit}:${releasedPath(commit, path)}`).toString()
}

function install(commit: string, directory: string): void {
  execFileSync('tar', ['-x', '-C', directory], { input: git('archive', commit) })
  const pnpm = [join(root, 'scripts', 'run.mjs'), 'pnpm']
  // Install only the CLI and streams, not the connectors or test tools.
  const wanted = ['packages/cli', releasedPath(commit, 'packages/sdk/streams')].filter((path) =>
    existsSync(join(directory, path)),
  )
  const options = ['--frozen-lockfile', '--prod', ...wanted.flatMap((path) => ['--filter-prod', `{${path}}...`])]
  execFileSync(process.execPath, [...pnpm, 'install', ...options], { cwd: directory, stdio: 'pipe', encoding: 'utf8' })
}

function git(...args: readonly string[]): Buffer {
  return execFileSync('git', args, { cwd: root, maxBuffer: 1 << 30 })
}

function hasObject(name: string): boolean {
  return spawnSync('git', ['cat-file', '-e', name], { cwd: root }).status === 0
}

/** Bundles Millrace like the published package. `source` is an installed checkout or a commit. */
export async function millraceProgram(source: string = root): Promise<NodeProgram> {
  return millraceFrom(await (existsSync(source) ? bundledMain(resolve(source)) : releasedMain(source)))
}
