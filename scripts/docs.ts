// Checks the documentation:
// - Every file that a page names, and every link between pages, must exist.
// - A code block that names a file, as in ```ts packages/sdk/client/src/index.ts, must equal that file.
// - A block marked ```ts part of FILE must be an excerpt of that file.
// - The command, setting and ACL references, the .proto files and the WebAssembly must match their sources.
//
// `--write` updates the whole-file blocks and the generated files.
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { aclTable } from './references/acls.ts'
import { benchmarkCharts, withResults } from './references/benchmarks.ts'
import { clusterFileKeys } from './references/cluster-file.ts'
import { commandReference } from './references/commands.ts'
import { kafkaSuiteCounts, kafkaSuiteDifferences } from './references/kafka-suite.ts'
import { withGenerated } from './references/markdown.ts'
import { protoFiles } from './references/proto.ts'
import { settingsReference } from './references/settings.ts'
import { blockDecodersFile } from './references/wasm.ts'
import { anchorOf } from './site/anchors.ts'
import { ROOT, workspacePackages } from './workspace.ts'

/** Maps each generated page to a function that takes the page's current text and returns the new text. */
const GENERATED: Readonly<Record<string, (text: string) => string>> = {
  'README.md': (text) => withGenerated(withResults(withSources('README.md', text)), kafkaSuiteCounts()),
  'docs/reference/acls.md': (text) => withGenerated(text, aclTable()),
  'docs/reference/cli.md': commandReference,
  'docs/reference/cluster-file.md': (text) => withGenerated(text, clusterFileKeys()),
  'docs/reference/kafka-compatibility.md': (text) =>
    withGenerated(text, `${kafkaSuiteCounts()}\n\n${kafkaSuiteDifferences(text)}`),
  'docs/reference/settings.md': settingsReference,
}

const pages = [
  ...globSync(['*.md', 'docs/**/*.md'], { cwd: ROOT }),
  ...[...workspacePackages(ROOT).values()].flatMap(({ directory }) => [
    join(directory, 'README.md'),
    join(directory, 'src', 'README.md'),
  ]),
  'examples/shop/README.md',
]

/** Matches paths with a placeholder, such as `apis/NN-name.ts`, which do not refer to a real file. */
const PLACEHOLDER = /NN-name|\*|…/

const problems: string[] = []

function check(page: string, what: string, candidates: readonly string[]): void {
  if (!PLACEHOLDER.test(what) && !candidates.some((path) => existsSync(path)))
    problems.push(`${page} names ${what}, which does not exist`)
}

/** Returns the updated page. If a code block names a file, the block gets that file's current content. */
function withSources(page: string, text: string): string {
  return text.replace(/^(```\w+ (\S+)\n)(.*?)^```$/gms, (block, start: string, file: string) => {
    if (existsSync(join(ROOT, file))) return `${start}${readFileSync(join(ROOT, file), 'utf8')}\`\`\``
    problems.push(`${page} shows ${file}, which does not exist`)
    return block
  })
}

function checkParts(page: string, text: string): void {
  for (const [, file = '', part = ''] of text.matchAll(/^```\w+ part of (\S+)\n(.*?)^```$/gms))
    if (!existsSync(join(ROOT, file)) || !readFileSync(join(ROOT, file), 'utf8').includes(part))
      problems.push(`${page} shows lines that ${file} does not have`)
}

/** Returns the anchors that GitHub generates from a page's headings. */
function readAnchors(path: string): ReadonlySet<string> {
  const text = readFileSync(path, 'utf8').replace(/^```.*?^```/gms, '')
  return new Set(Array.from(text.matchAll(/^#+ (.*)$/gm), ([, heading = '']) => anchorOf(heading)))
}

for (const page of pages) {
  const path = join(ROOT, page)
  if (!existsSync(path)) continue
  let text = readFileSync(path, 'utf8')
  const current = GENERATED[page.replaceAll(sep, '/')]?.(text) ?? withResults(withSources(page, text))
  if (text !== current && process.argv.includes('--write')) writeFileSync(path, (text = current))
  else if (text !== current) problems.push(`${page} is out of date; run node scripts/docs.ts --write`)
  checkParts(page, text)
  for (const [, link = '', section] of text.matchAll(/\]\(([^)#:]*)(?:#([^)]*))?\)/g)) {
    const target = link === '' ? path : join(dirname(path), link)
    check(page, link, [target])
    if (section !== undefined && existsSync(target) && !readAnchors(target).has(section))
      problems.push(`${page} links to ${link}#${section}, which has no such heading`)
  }
  // A source path may be relative to the root or to packages/. In a package's README, it may also be relative to the
  // package or its src directory.
  for (const [, file = ''] of text.matchAll(/`([\w@.-]+(?:\/[\w@.-]+)+\.(?:ts|js|mjs|yaml|proto|txt))`/g))
    check(
      page,
      file,
      [ROOT, join(ROOT, 'packages'), dirname(path), join(dirname(path), 'src'), join(dirname(path), '..')].map(
        (directory) => join(directory, file),
      ),
    )
}

// A Helm chart can read only files in its own directory.
const chartAlerts = ['deploy/helm/files/alerts.yaml', readFileSync(join(ROOT, 'deploy/alerts.yaml'), 'utf8')] as const
for (const [file, text] of [...protoFiles(), ...benchmarkCharts(), chartAlerts, await blockDecodersFile()])
  if (process.argv.includes('--write')) writeFileSync(join(ROOT, file), text)
  else if (readFileSync(join(ROOT, file), 'utf8') !== text)
    problems.push(`${file} is out of date; run node scripts/docs.ts --write`)

const index = readFileSync(join(ROOT, 'docs/README.md'), 'utf8')
for (const page of pages.map((relativePath) => relativePath.replaceAll(sep, '/')))
  if (page.startsWith('docs/') && page !== 'docs/README.md' && !index.includes(`](${page.slice('docs/'.length)})`))
    problems.push(`docs/README.md does not list ${page}`)
const architecture = readFileSync(join(ROOT, 'ARCHITECTURE.md'), 'utf8')
for (const name of workspacePackages(ROOT).keys())
  if (!architecture.includes(`\`${name}\``)) problems.push(`ARCHITECTURE.md does not list the package ${name}`)

for (const problem of problems) process.stdout.write(`${problem}\n`)
process.stdout.write(
  problems.length === 0
    ? 'docs: every file and link that the pages name exists\n'
    : `docs: ${problems.length} problems\n`,
)
process.exitCode = problems.length === 0 ? 0 : 1
