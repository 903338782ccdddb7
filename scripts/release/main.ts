// `npm run release` makes all files of a release. It publishes nothing.
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseOptions, refuse } from '../tests/options.ts'
import { StatusLine } from '../tests/status-line.ts'
import { readManifest, ROOT } from '../workspace.ts'
import { type Release, run, writeChart, writeImages, writeSbom, writeTarballs } from './artifacts.ts'
import { writeChecksums } from './checksums.ts'
import { findStaleCopies } from './version-copies.ts'

interface Part {
  readonly write: (release: Release) => Promise<void>
  /** A command that succeeds if this machine can build the artifact. */
  readonly probe?: readonly [string, ...string[]]
}

const PARTS: Readonly<Record<string, Part>> = {
  chart: { write: writeChart, probe: ['helm', 'version'] },
  sbom: { write: writeSbom },
  tarballs: { write: writeTarballs },
  images: { write: writeImages, probe: ['docker', 'info'] },
}

const USAGE = `npm run release -- DIRECTORY     makes the files of a release, with checksums, and publishes nothing

  --image NAME         the name of the image without a tag, also as the chart's default (default: millrace)
  --architectures A,B  builds the images for amd64, arm64 or both, with the architecture at the end of the tag
  --without PART,...   leaves out any of: ${Object.keys(PARTS).join(', ')}
  --allow-dirty        accepts changes that are not committed, for a trial
  --json               prints the version, the commit and the files as JSON`

const { values, positionals } = parseOptions(USAGE, {
  image: { type: 'string', default: 'millrace' },
  architectures: { type: 'string' },
  without: { type: 'string' },
  'allow-dirty': { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
})

async function selectParts(): Promise<readonly [string, Part][]> {
  const without = values.without?.split(',') ?? []
  for (const name of without) if (!Object.hasOwn(PARTS, name)) refuse(`There is no part "${name}".\n\n${USAGE}`)
  const parts = Object.entries(PARTS).filter(([name]) => !without.includes(name))
  for (const [name, { probe }] of parts)
    if (probe !== undefined)
      await run(...probe).catch(() =>
        refuse(`Cannot make the ${name}, because "${probe.join(' ')}" fails. Set it up, or add --without ${name}.`),
      )
  return parts
}

/**
 * Checks that the working tree has no uncommitted changes and that all copies of the version number agree. Returns the
 * commit.
 */
async function checkSources(): Promise<string> {
  if (!existsSync(join(ROOT, '.git'))) refuse('These sources have no repository. Make the release in a clone.')
  const changes = values['allow-dirty'] ? '' : await run('git', 'status', '--short')
  if (changes !== '') refuse(`The checkout differs from its commit. Commit this, or add --allow-dirty:\n${changes}`)
  for (const path of findStaleCopies(ROOT).keys())
    refuse(`The version in ${path} differs from that in package.json. Correct it with: npm run version`)
  return run('git', 'rev-parse', 'HEAD')
}

async function writeParts(parts: readonly [string, Part][], release: Release): Promise<void> {
  using status = new StatusLine(process.stderr)
  for (const [name, { write }] of parts) {
    status.output.write(`Making the ${name}\n`)
    status.set('part', name)
    await write(release).catch(({ message, stdout = '' }: Error & { stdout?: string }) => {
      status.output.write(`${stdout}${message}\nCould not make the ${name}, so ${release.target} is incomplete.\n`)
      process.exit(1)
    })
  }
}

if (positionals.length !== 1) refuse(USAGE)
const target = resolve(...positionals)
if (existsSync(target) && (!statSync(target).isDirectory() || readdirSync(target).length > 0))
  refuse(`${target} is not an empty directory. Remove it, or name another one.`)
if (!/^([\w.:-]+\/)?[a-z0-9][a-z0-9._/-]*$/.test(values.image))
  refuse(`--image must be a lowercase name without a tag, not "${values.image}".`)
const architectures = values.architectures?.split(',') ?? []
if (architectures.some((name) => name !== 'amd64' && name !== 'arm64'))
  refuse(`--architectures takes amd64, arm64 or both, not "${values.architectures}".`)
const parts = await selectParts()
const commit = await checkSources()
const { version } = readManifest(ROOT)
const scratch = mkdtempSync(join(tmpdir(), 'millrace-release-'))
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }))
mkdirSync(target, { recursive: true })
await writeParts(parts, { version, commit, image: values.image, architectures, target, scratch })
// The checksums come last, so that an incomplete release cannot be published.
writeChecksums(target)
const files = readdirSync(target).map((name) => join(target, name))
process.stdout.write(`${values.json ? JSON.stringify({ version, commit, files }) : files.join('\n')}\n`)
