// `npm run docs` installs VitePress, writes the sources of the site, and serves or builds it.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, watchFile, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { readReports } from '../api/read-reports.ts'
import { parseOptions, positive, refuse } from '../tests/options.ts'
import { ROOT } from '../workspace.ts'
import { findBrokenLinks } from './anchors.ts'
import { apiPages } from './api-pages.ts'
import { INDEX, readPage, readSidebar, sitePath } from './pages.ts'

const USAGE = `npm run docs            serves the manual on 127.0.0.1, and reloads the pages that you edit
npm run docs -- build   builds the site in docs/.vitepress/dist, and checks its links

  --port N   the port of the server (default: 5173, or the next free port)

The first run installs VitePress in docs/.vitepress. Restart the server to update the sidebar, search and API pages.`

/**
 * The VitePress functions that this script uses. They are declared here because VitePress is installed on demand, so
 * its type declarations may be missing.
 */
interface VitePress {
  build(root: string): Promise<void>
  createServer(root: string, options: { port: number }): Promise<{ listen(): Promise<void>; printUrls(): void }>
}

const SITE = join(ROOT, 'docs', '.vitepress')
const CACHE = join(SITE, '.cache')
const added = new Set<string>()

function loadVitePress(): Promise<VitePress> {
  const lockfile = readFileSync(join(SITE, 'package-lock.json'))
  const stamp = join(SITE, 'node_modules', '.installed')
  if (!existsSync(stamp) || !readFileSync(stamp).equals(lockfile)) {
    process.stderr.write('docs: installing VitePress\n')
    if (spawnSync('npm ci --prefix .', { cwd: SITE, shell: true, stdio: ['ignore', 2, 2] }).status !== 0)
      refuse('docs: npm could not install VitePress. Check that this machine can reach the npm registry.')
    writeFileSync(stamp, lockfile)
  }
  return import(pathToFileURL(createRequire(stamp).resolve('vitepress')).href)
}

function writePage(path: string, content: string | Buffer): void {
  const file = join(CACHE, 'pages', path)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, content)
}

/**
 * Adds a file to the site, along with every file that it links to. While the site is being served, a page is
 * regenerated whenever its file changes.
 */
function addFile(file: string): void {
  if (added.has(file)) return
  added.add(file)
  const update = (): void => {
    const { content, linked } = readPage(file)
    writePage(sitePath(file), content)
    linked.forEach(addFile)
  }
  update()
  if (!isBuild) watchFile(join(ROOT, file), { interval: 500 }, (stats) => stats.isFile() && update())
}

function writeSources(): void {
  process.stderr.write('docs: generating the pages and the API reference\n')
  rmSync(CACHE, { recursive: true, force: true })
  for (const file of [INDEX, 'README.md']) addFile(file)
  const pages = apiPages(readReports(ROOT, join(CACHE, 'declarations')))
  for (const { path, content } of pages) writePage(path, content)
  const api = { text: 'API', collapsed: true, items: pages.map(({ title, path }) => ({ text: title, link: path })) }
  writeFileSync(join(CACHE, 'sidebar.json'), JSON.stringify([...readSidebar(), api]))
}

const { values, positionals } = parseOptions(USAGE, { port: { type: 'string', default: '5173' } })
for (const command of positionals) if (command !== 'build') refuse(`There is no command "${command}".\n\n${USAGE}`)
const isBuild = positionals.length > 0
const port = positive('port', values.port)
const vitePress = await loadVitePress()
writeSources()
if (isBuild) {
  await vitePress.build(dirname(SITE))
  const problems = findBrokenLinks(join(SITE, 'dist'))
  const summary = `docs: the site is in docs/.vitepress/dist, and has ${problems.length} broken links`
  process.stdout.write(`${[...problems, summary].join('\n')}\n`)
  process.exitCode = problems.length === 0 ? 0 : 1
} else {
  process.stderr.write('docs: building the search index\n')
  const server = await vitePress.createServer(dirname(SITE), { port })
  await server.listen()
  server.printUrls()
}
