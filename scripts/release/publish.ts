// Publishes the tarballs of a release. This script imports no third-party code, because it runs with the registry's
// credentials.
import { execFileSync, spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseOptions, refuse } from '../tests/options.ts'
import type { Manifest } from '../workspace.ts'
import { CHECKSUMS, findChangedFiles } from './checksums.ts'

const USAGE = `node scripts/release/publish.ts DIRECTORY --registry URL

Publishes the tarballs that "npm run release" has made. After a failure, run it again to publish the rest.

  --registry URL   the npm registry; there is no default
  --provenance     adds a statement of provenance, which only a workflow can sign
  --json           prints the packages as JSON`

const { values, positionals } = parseOptions(USAGE, {
  registry: { type: 'string' },
  provenance: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
})

interface Tarball extends Manifest {
  readonly path: string
}

function readTarball(path: string): Tarball {
  const manifest = execFileSync('tar', ['-xzOf', path, 'package/package.json'], { encoding: 'utf8' })
  return { ...(JSON.parse(manifest) as Manifest), path }
}

/** Puts each package after its dependencies, so that it can be installed as soon as it is published. */
function sortByDependencies(tarballs: readonly Tarball[]): readonly Tarball[] {
  const withDependencies = (tarball: Tarball): Tarball[] => [
    ...tarballs.filter(({ name }) => tarball.dependencies?.[name] !== undefined).flatMap(withDependencies),
    tarball,
  ]
  return [...new Set(tarballs.flatMap(withDependencies))]
}

function npm(...args: readonly string[]): SpawnSyncReturns<string> {
  // Also set the registry for the `@millrace` scope, because a scoped registry in the user's npm config would override
  // --registry.
  const options = [`--registry=${values.registry}`, `--@millrace:registry=${values.registry}`, '--loglevel=error']
  // npm asks for the second factor only if its input and output are a terminal.
  const canPrompt = args[0] === 'publish' && process.stdin.isTTY && process.stderr.isTTY
  return spawnSync('npm', [...args, ...options], { encoding: 'utf8', stdio: canPrompt ? [0, 2, 'pipe'] : 'pipe' })
}

/** Publishes a tarball. Returns false if the registry already has an identical one. */
function publish({ name, version, path }: Tarball): boolean {
  const tag = version.includes('-') ? 'next' : 'latest'
  const provenance = values.provenance ? ['--provenance'] : []
  const { status, stderr, error } = npm('publish', path, '--access=public', `--tag=${tag}`, ...provenance)
  if (status === 0) return true
  const integrity = `sha512-${createHash('sha512').update(readFileSync(path)).digest('base64')}`
  if (error === undefined && npm('view', `${name}@${version}`, 'dist.integrity').stdout.trim() === integrity)
    return false
  process.stderr.write(`${error?.message ?? stderr}\nCould not publish ${name}@${version} to ${values.registry}.\n`)
  return process.exit(1)
}

// Validate the registry URL. Given an invalid URL, npm would silently fall back to its default registry.
if (positionals.length !== 1 || !/^https?:$/.test(URL.parse(values.registry ?? '')?.protocol ?? '')) refuse(USAGE)
const directory = resolve(...positionals)
const files = globSync('millrace-*.tgz', { cwd: directory }).toSorted()
if (files.length === 0 || !existsSync(join(directory, CHECKSUMS)))
  refuse(`${directory} has no complete release. Make one with: npm run release -- DIRECTORY`)
const changed = findChangedFiles(directory)
if (changed.length > 0) refuse(`These files do not match ${CHECKSUMS}: ${changed.join(', ')}. Make the release again.`)

const packages = sortByDependencies(files.map((file) => readTarball(join(directory, file)))).map((tarball) => {
  const { name, version } = tarball
  const isNew = publish(tarball)
  process.stderr.write(`${isNew ? 'Published' : 'The registry already has'} ${name}@${version}\n`)
  return { name, version, isNew }
})
if (values.json) process.stdout.write(`${JSON.stringify({ packages })}\n`)
