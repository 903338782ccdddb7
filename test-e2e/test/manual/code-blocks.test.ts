// Compiles the TypeScript blocks of the manual in one run of tsc. Each page gets the project that `npm init` creates.
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runProgram } from '../../../packages/node/testing/test/run-program.ts'

const ROOT = join(import.meta.dirname, '../../..')
/** The project directory, which is inside this package so that imports resolve. */
const PROJECT = join(ROOT, 'test-e2e/.cache/code-blocks')
const TSCONFIG = {
  extends: join(ROOT, 'tsconfig.base.json'),
  compilerOptions: {
    types: ['node'],
    noUnusedLocals: false,
    paths: {
      millrace: [join(ROOT, 'packages/cli/src/index.ts')],
      '@millrace/connect': [join(ROOT, 'packages/connect/connect/src/index.ts')],
    },
  },
}

const ORDER = 'interface Order { customer: string, userId: string, total: number, createdAt: number }'
const CLIENT = "client: import('@millrace/client').Client"
const APP = "app: import('@millrace/streams').App"
/** The variables that each page's snippets may use without defining them. Everything else must be imported. */
const GIVEN: Readonly<Record<string, readonly string[]>> = {
  'develop/admin': [CLIENT],
  'develop/consumer': [CLIENT, 'url: string', 'charge: Handler', 'store: Handler', 'handle: Handler'],
  'develop/health': ["consumer: import('@millrace/client').Consumer"],
  'develop/opentelemetry': [
    "consumer: import('@millrace/client').Consumer",
    "producer: import('@millrace/client').Producer",
  ],
  'develop/producer': ['order: Order', 'orders: Order[]', 'lines: string[]'],
  'develop/queues': ['store: Handler'],
  'develop/testing': ['startBilling: (bootstrap: string[]) => { close: Handler }'],
  'develop/transactions': [
    CLIENT,
    'order: Order',
    'payment: object',
    'lines: string[]',
    'invoiceFor: (order: Order | null) => object',
  ],
  'operate/security': ['password: string'],
  'reference/client': [CLIENT],
  'reference/streams-compatibility': [APP],
  'streams/async': ["orders: import('@millrace/streams').Stream<string, Order>", 'riskOf: Handler'],
  'streams/billing': [APP, 'bootstrap: string[]', 'stateDir: string'],
  'streams/index': [APP],
  'streams/operating': [APP, 'bootstrap: string[]', 'stateDir: string'],
  'streams/tables': [APP],
  'streams/time': [APP],
  'streams/upgrading': [APP, 'bootstrap: string[]', 'stateDir: string'],
}
const TYPES = `${ORDER}; interface User {}; interface Payment {}; type Handler = (...values: unknown[]) => Promise<void>`

/**
 * Joins a page's code blocks into one module, preserving line numbers. Each block opens a nested scope, so it can use
 * or redeclare earlier names. Blocks that quote a source file are skipped, since that file is compiled anyway.
 */
function joinBlocks(text: string): string {
  const pieces = text.split(/^ *```ts$(.*?)^ *```$/ms)
  const scopes = pieces.map((piece, index) => (index % 2 === 0 ? piece.replaceAll(/./g, '') : `;{${piece}`))
  return (scopes.join('') + '}'.repeat((pieces.length - 1) / 2))
    .replaceAll(/^ *import (?:\* as )?(.*) from (.*)$/gm, 'const $1 = await import($2)')
    .replaceAll(/^export (default )?/gm, '')
}

/**
 * Returns the programs that a page tells the reader to save. Each must compile alone, in the module system that its
 * file name implies.
 */
function savedFiles(text: string): (readonly [name: string, code: string])[] {
  return text.split(/^## /m).flatMap((section) => {
    const name = /(?:save [\w ]+ as `|```ts\n\/\/ )([\w.-]+\.m?ts)/i.exec(section)?.[1]
    const code = /^```ts.*?\n(.*?)^```$/ms.exec(section)?.[1]
    return name === undefined || code === undefined ? [] : [[name, code]]
  })
}

function projectFiles(): Map<string, string> {
  const files = new Map([['tsconfig.json', JSON.stringify(TSCONFIG)]])
  for (const path of globSync(['README.md', 'docs/**/*.md'], { cwd: ROOT, exclude: ['docs/internals'] })) {
    const text = readFileSync(join(ROOT, path), 'utf8')
    if (!text.includes('```ts')) continue
    const page = path.replaceAll('\\', '/').replaceAll(/^docs\/|\.md$/g, '')
    const given = (GIVEN[page] ?? []).map((declaration) => `declare const ${declaration}`)
    const type = text.includes('npm pkg set type=module') ? 'module' : 'commonjs'
    files.set(`${page}.mts`, [joinBlocks(text), TYPES, ...given].join('\n'))
    files.set(`${page}/package.json`, JSON.stringify({ type }))
    for (const [name, code] of savedFiles(text)) files.set(`${page}/${name}`, code)
  }
  return files
}

test('the code blocks of the manual compile with strict types in a new project', async () => {
  const files = projectFiles()
  expect(files.get('develop/admin.mts')).toContain('createTopic')
  expect(files.get('start/quickstart/orders.mts')).toContain('createClient')
  onTestFinished(() => rmSync(PROJECT, { recursive: true }))
  for (const [name, text] of files) {
    mkdirSync(dirname(join(PROJECT, name)), { recursive: true })
    writeFileSync(join(PROJECT, name), text)
  }
  const tsc = join(ROOT, 'node_modules/typescript/bin/tsc')
  expect(await runProgram(PROJECT, [tsc, '--checkers', '1'])).toEqual({ code: 0, output: '' })
})
