// Makes a release, publishes it to a registry on loopback, and follows the manual with each package manager.
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { VERSION } from '@millrace/base'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { freePort } from '../../../packages/cli/test/dev-ports.ts'
import { writeChecksums } from '../../../scripts/release/checksums.ts'
import { ROOT } from '../../../scripts/workspace.ts'
import { npmInstall } from '../../src/harness/npm-install.ts'
import {
  HAS_NPM_REGISTRY,
  type NpmRegistry,
  PNPM,
  startNpmRegistry,
  YARN_1,
  YARN_4,
} from '../../src/harness/npm-registry.ts'

/** This timeout detects a hang. Builds and installations take many minutes on a busy machine. */
const TIMEOUT_MS = 1_800_000
const HAS_HELM = spawnSync('helm', ['version']).status === 0
const HEAD = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: ROOT, encoding: 'utf8' })
const VERSION_LINE = `${VERSION} (commit ${HEAD.slice(0, 9)})\n`
const WORKFLOW = {
  GITHUB_SERVER_URL: 'https://git.example',
  GITHUB_REPOSITORY: 'team/millrace',
  GITHUB_SHA: HEAD.trim(),
}
const IMAGE = 'images.example/team/millrace'

/**
 * The package managers under test, each with its commands for adding a dependency, running a dependency's executable,
 * and running Node.
 */
const MANAGERS = [
  { name: 'npm', add: ['npm', 'install'], exec: ['npx'], node: ['node'] },
  { name: 'pnpm', add: [...PNPM, 'add'], exec: [...PNPM, '--silent', 'exec'], node: ['node'] },
  { name: 'Yarn 1', add: [...YARN_1, 'add'], exec: [...YARN_1, '--silent'], node: ['node'] },
  { name: 'Yarn 4', add: [...YARN_4, 'add'], exec: YARN_4, node: [...YARN_4, 'node'] },
]

let directory: string
let release: string
let registry: NpmRegistry

async function run(cwd: string, [program = '', ...args]: readonly string[], env = registry.env): Promise<string> {
  const running = promisify(execFile)(program, args, { cwd, env })
  // Include standard output in the error, because pnpm and Yarn print their errors there.
  const { stdout } = await running.catch((error: Error & { stdout: string }) => {
    throw new Error(`${error.message}${error.stdout}`)
  })
  return stdout
}

interface Running extends AsyncDisposable {
  nextLine(): Promise<string>
}

/** Starts a program that runs until Ctrl-C. */
function start(cwd: string, [program = '', ...args]: readonly string[]): Running {
  const child = spawn(program, args, { cwd, env: registry.env, stdio: ['ignore', 'pipe', 'inherit'], detached: true })
  const closed = once(child, 'close')
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return {
    nextLine: async () => String((await lines.next()).value),
    async [Symbol.asyncDispose]() {
      if (!child.stdout.readableEnded) process.kill(-(child.pid as number), 'SIGINT')
      await closed
    },
  }
}

function createProject(name: string, manifest: string): string {
  const project = join(directory, name)
  mkdirSync(project)
  writeFileSync(join(project, 'package.json'), manifest)
  return project
}

/** Returns the page's first code block that contains `text`. */
function readBlock(page: string, text: string): string {
  const blocks = readFileSync(join(ROOT, 'docs', page), 'utf8').matchAll(/^```\w*\n(.*?)\n```$/gms)
  const block = Array.from(blocks, ([, code = '']) => code).find((code) => code.includes(text))
  if (block === undefined) throw new Error(`${page} has no code block with ${text}.`)
  return block
}

async function publish(from: string): Promise<readonly { name: string; isNew: boolean }[]> {
  const command = ['node', join(ROOT, 'scripts/release/publish.ts'), from, '--registry', registry.url, '--json']
  return (JSON.parse(await run(directory, command)) as { packages: [] }).packages
}

/** Makes a release that has only the tarball of the client. */
function copyClient(name: string): { copy: string; tarball: string } {
  const [copy, file] = [join(directory, name), `millrace-client-${VERSION}.tgz`]
  cpSync(join(release, file), join(copy, file))
  writeChecksums(copy)
  return { copy, tarball: join(copy, file) }
}

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'millrace-publishing-'))
  release = join(directory, 'release')
})

afterAll(() => rmSync(directory, { recursive: true, force: true }))

describe.skipIf(!HAS_NPM_REGISTRY)('A release', { timeout: TIMEOUT_MS }, () => {
  let published: readonly string[]

  beforeAll(async () => {
    registry = await startNpmRegistry(join(directory, 'registry'), await freePort())
    // Skip the images, because this suite runs without a Docker engine.
    const options = ['--allow-dirty', '--image', IMAGE, '--without', HAS_HELM ? 'images' : 'images,chart']
    await run(ROOT, [process.execPath, 'scripts/release/main.ts', release, ...options], { ...process.env, ...WORKFLOW })
    published = (await publish(release)).map(({ name }) => name)
  }, TIMEOUT_MS)

  afterAll(() => registry.stop())

  it('is published in dependency order, with its repository URL and an SBOM that lists the dependencies', async () => {
    const sbom = readFileSync(join(release, `sbom-millrace-${VERSION}.cdx.json`), 'utf8')
    const libraries = Array.from(sbom.matchAll(/"purl": "pkg:npm\/([^@]+)/g), ([, name = '']) =>
      decodeURIComponent(name),
    )
    expect(published).toHaveLength(13)
    for (const [index, name] of published.entries()) {
      const manifest = (await (await fetch(`${registry.url}${name}/latest`)).json()) as Record<string, object>
      expect(JSON.stringify(manifest['repository'])).toContain('https://git.example/team/millrace')
      for (const dependency of Object.keys(manifest['dependencies'] ?? {}))
        expect([...published.slice(0, index), ...libraries]).toContain(dependency)
    }
    for (const bundled of ['@aws-sdk/client-s3', 'idiomorph']) expect(libraries).toContain(bundled)
    expect(libraries).not.toContain('vitest')
  })

  it.skipIf(!HAS_HELM)('has a chart that runs its image', async () => {
    const rendered = await run(release, ['helm', 'template', `chart-millrace-${VERSION}.tgz`])
    expect(rendered).toContain(`image: "${IMAGE}:${VERSION}"`)
  })

  it('can be published again, but not with other content', async () => {
    const { copy, tarball } = copyClient('again')
    expect(await publish(copy)).toMatchObject([{ isNew: false }])
    appendFileSync(tarball, Buffer.alloc(1))
    await expect(publish(copy)).rejects.toThrow('do not match SHA256SUMS: millrace-client')
    writeChecksums(copy)
    await expect(publish(copy)).rejects.toThrow(`Could not publish @millrace/client@${VERSION}`)
  })

  it.each([
    ['npx', ['npx', '--yes']],
    ['pnpm dlx', [...PNPM, '--silent', 'dlx']],
    ['yarn dlx', [...YARN_4, 'dlx', '--quiet']],
  ])('starts a cluster without a project, with %s', async (_, launcher) => {
    await using dev = start(directory, [...launcher, 'millrace', 'dev', '--port', '0', '--json'])
    expect(await dev.nextLine()).toContain('"ready":true')
  })

  describe.each(MANAGERS)('installed with $name', ({ name, add, exec, node }) => {
    let project: string
    let bootstrap: string
    let dev: Running | undefined

    beforeAll(async () => {
      project = createProject(name, `{ "dependencies": { ${readBlock('develop/from-kafkajs.md', '"kafkajs"')} } }`)
      writeFileSync(join(project, 'pnpm-workspace.yaml'), readBlock('start/quickstart.md', 'allowBuilds'))
      writeFileSync(join(project, '.yarnrc.yml'), readBlock('start/quickstart.md', 'nodeLinker'))
      await run(project, [...add, 'millrace', '@millrace/client'])
      dev = start(project, [...exec, 'millrace', 'dev', '--port', '0', '--data', 'data', '--json'])
      const line = await dev.nextLine()
      if (!line.startsWith('{')) throw new Error(`millrace dev has printed this instead of its addresses: ${line}`)
      bootstrap = (JSON.parse(line) as { bootstrap: string }).bootstrap
    }, TIMEOUT_MS)

    afterAll(() => dev?.[Symbol.asyncDispose]())

    it('names its version and its commit', async () => {
      expect(await run(project, [...exec, 'millrace', '--version'])).toBe(VERSION_LINE)
    })

    it('does what the quickstart shows', async () => {
      const block = (text: string): string => readBlock('start/quickstart.md', text)
      let output = ''
      for (const line of block('millrace topic create').split('\n'))
        output = await run(project, ['sh', '-c', `"$@" ${line} --bootstrap ${bootstrap}`, 'sh', ...exec])
      expect(output).toBe('{"id":1,"total":20}\n')
      writeFileSync(join(project, 'orders.mts'), block('createClient').replace('127.0.0.1:9092', bootstrap))
      await using orders = start(project, [...node, 'orders.mts'])
      expect(`${await orders.nextLine()}\n${await orders.nextLine()}`).toBe(block('0 customer-7'))
    })

    it('replaces kafkajs with one line', async () => {
      cpSync(join(import.meta.dirname, '../programs/kafkajs-user.cjs'), join(project, 'user.cjs'))
      const program = `console.log(require('kafkajs/package.json').name)
require('./user.cjs')(require('kafkajs')).then(console.log)`
      writeFileSync(join(project, 'main.cjs'), program)
      const env = { ...registry.env, BROKER: bootstrap, TOPIC: 'greetings' }
      expect(await run(project, [...node, 'main.cjs'], env)).toBe('@millrace/kafkajs\nhello\n')
    })
  })
})

it('installs from the git URL, and names that commit', { timeout: TIMEOUT_MS }, async () => {
  const project = createProject('git', '{}')
  await npmInstall([`git+file://${ROOT}#${HEAD.trim()}`], { cwd: project })
  expect(await run(project, ['node_modules/.bin/millrace', '--version'], process.env)).toBe(VERSION_LINE)
})
