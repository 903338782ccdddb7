// Writes the release artifacts, with one function per kind.
import { execFile } from 'node:child_process'
import { cpSync, createReadStream, createWriteStream, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import { createGzip } from 'node:zlib'
import { parseDocument } from 'yaml'
import { readManifest, ROOT, workspacePackages } from '../workspace.ts'

export interface Release {
  readonly version: string
  readonly commit: string
  /** The name of the image, without a tag. */
  readonly image: string
  /** The architectures of the images, such as arm64. An empty list stands for that of the container engine. */
  readonly architectures: readonly string[]
  /** The directory for the files of the release. */
  readonly target: string
  /** A directory that is removed at the end. */
  readonly scratch: string
}

/** The Dockerfiles, keyed by the suffix of their image name. */
const IMAGES = { '': 'deploy/Dockerfile', '-connect': 'deploy/connect.Dockerfile' }
/** A library bundled into the console's script. pnpm omits it from the SBOM because it is a dev dependency. */
const BROWSER_LIBRARY = 'idiomorph'
const TIMEOUT_MS = 3_600_000

/** Runs a program in the root of the checkout, and returns its output. */
export async function run(program: string, ...args: readonly string[]): Promise<string> {
  const options = { cwd: ROOT, maxBuffer: 1 << 28, timeout: TIMEOUT_MS }
  return (await promisify(execFile)(program, args, options)).stdout.trim()
}

export async function writeTarballs({ target }: Release): Promise<void> {
  await run(process.execPath, 'scripts/pack.ts', target)
}

/** Builds the container images and saves them as files. They also remain in the local container engine. */
export async function writeImages(release: Release): Promise<void> {
  for (const architecture of release.architectures.length === 0 ? [null] : release.architectures)
    await writeImagesFor(architecture, release)
}

async function writeImagesFor(architecture: string | null, release: Release): Promise<void> {
  const { version, commit, image, target, scratch } = release
  const variant = architecture === null ? version : `${version}-${architecture}`
  const platform = architecture === null ? [] : [`--platform=linux/${architecture}`]
  const { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: repository } = process.env
  const facts = { version, revision: commit, ...(server && repository && { source: `${server}/${repository}` }) }
  const labels = Object.entries(facts).map(([name, value]) => `--label=org.opencontainers.image.${name}=${value}`)
  for (const [suffix, file] of Object.entries(IMAGES)) {
    const tag = `${image}${suffix}:${variant}`
    const options = ['--file', file, '--tag', tag, '--build-arg', `SOURCE_COMMIT=${commit}`, ...platform, ...labels]
    await run('docker', 'build', ...options, '.')
    await run('docker', 'run', '--rm', ...platform, tag, '--version')
    const saved = join(scratch, `image-millrace${suffix}-${variant}.tar`)
    await run('docker', 'save', '--output', saved, tag)
    await pipeline(createReadStream(saved), createGzip(), createWriteStream(join(target, `${basename(saved)}.gz`)))
  }
}

/** Packages the Helm chart, with this release's image as its default. */
export async function writeChart({ version, image, target, scratch }: Release): Promise<void> {
  const chart = join(scratch, 'chart')
  cpSync(join(ROOT, 'deploy/helm'), chart, { recursive: true })
  const values = parseDocument(readFileSync(join(chart, 'values.yaml'), 'utf8'))
  values.setIn(['image', 'repository'], image)
  writeFileSync(join(chart, 'values.yaml'), values.toString())
  await run('helm', 'package', chart, '--destination', scratch)
  // Add a prefix, because Helm's archive has the same name as the npm tarball.
  cpSync(join(scratch, `millrace-${version}.tgz`), join(target, `chart-millrace-${version}.tgz`))
}

/** Writes the SBOM: every library that a published package bundles or depends on, at its lockfile version. */
export async function writeSbom({ version, target, scratch }: Release): Promise<void> {
  const published = [...workspacePackages(ROOT).values()].filter(({ manifest }) => manifest.private !== true)
  const names = ['millrace', '@millrace/cli', ...published.map(({ manifest }) => manifest.name)]
  const file = join(scratch, 'sbom.json')
  const options = ['--sbom-format', 'cyclonedx', '--sbom-spec-version', '1.6', '--prod', '--out', file]
  await run(
    process.execPath,
    'scripts/run.mjs',
    'pnpm',
    'sbom',
    ...options,
    ...names.map((name) => `--filter-prod=${name}...`),
  )
  const sbom = JSON.parse(readFileSync(file, 'utf8')) as { components: object[] }
  sbom.components.push(describeLibrary(BROWSER_LIBRARY))
  writeFileSync(join(target, `sbom-millrace-${version}.cdx.json`), `${JSON.stringify(sbom, null, 2)}\n`)
}

function describeLibrary(name: string): object {
  const { version, license } = readManifest(join(ROOT, 'node_modules', name))
  const purl = `pkg:npm/${name}@${version}`
  return { type: 'library', name, version, purl, 'bom-ref': purl, licenses: [{ expression: license }] }
}
