// Gives the bundle of `@millrace/kafkajs` the file layout of kafkajs, on which tracers and deep imports depend. It has no `exports`, because those
// imports come with and without an extension.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'

/** An old `@types/node` does not declare these, and does not compile with the library `esnext.disposable`. */
const DISPOSAL_TYPES = `declare global {
  interface Disposable {}
  interface AsyncDisposable {}
  interface SymbolConstructor { readonly asyncDispose: unique symbol }
}
`
const STANDALONE_TYPES = 'types/standalone'

export const KAFKAJS_MANIFEST = {
  type: 'commonjs',
  main: 'index.js',
  types: 'types/index.d.ts',
  exports: undefined,
  // The declarations of the client need TypeScript 5.7, and many applications of kafkajs have an older one.
  typesVersions: { '<5.7': { 'types*': [`${STANDALONE_TYPES}/index.d.ts`] } },
}

/** An expression for `module.exports`, or one for each named export. */
type Module = string | Readonly<Record<string, string>>

/** The variables of those expressions, with the files that they are loaded from. */
const SOURCES = {
  api: 'dist/kafkajs/index.cjs',
  internals: 'dist/kafkajs/internals.cjs',
  // dd-trace replaces the export of this file with a subclass.
  traced: 'src/index.js',
}

function modules(names: readonly string[]): Readonly<Record<string, Module>> {
  const pick = (from: string, picked: readonly string[]) =>
    Object.fromEntries(picked.map((name) => [name, `${from}.${name}`]))
  const tables = names.filter((name) => /^(Acl|Config|Resource)/.test(name))
  return {
    'index.js': { ...pick('api', names), Kafka: 'traced' },
    'src/index.js': 'api.Kafka',
    'src/errors.js': pick(
      'api',
      names.filter((name) => name.startsWith('KafkaJS')),
    ),
    'src/consumer/assignerProtocol.js': pick('api.AssignerProtocol', ['MemberMetadata', 'MemberAssignment']),
    'src/consumer/assigners/index.js': pick('api.PartitionAssigners', ['roundRobin']),
    'src/loggers/index.js': { LEVELS: 'api.logLevel', createLogger: 'internals.createLogger' },
    'src/loggers/console.js': 'internals.consoleLogCreator',
    // Applications patch its prototype to stop a busy timer, which this package does not have.
    'src/network/requestQueue/index.js': 'class RequestQueue {}',
    'src/network/socketFactory.js': 'internals.createSocketFactory',
    'src/producer/partitioners/index.js': pick('api.Partitioners', [
      'DefaultPartitioner',
      'JavaCompatiblePartitioner',
      'LegacyPartitioner',
    ]),
    'src/producer/partitioners/default/index.js': 'api.Partitioners.DefaultPartitioner',
    'src/producer/partitioners/default/murmur2.js': 'internals.hashKey',
    'src/producer/partitioners/legacy/index.js': 'api.Partitioners.LegacyPartitioner',
    'src/protocol/error.js': { createErrorFromCode: 'internals.protocolError' },
    'src/protocol/message/compression/index.js': { Types: 'api.CompressionTypes', Codecs: 'api.CompressionCodecs' },
    ...Object.fromEntries(
      tables.map((name) => [`src/protocol/${name.charAt(0).toLowerCase()}${name.slice(1)}.js`, `api.${name}`]),
    ),
  }
}

/** Plain assignments, which `import()` detects as named exports, and which test doubles can replace. */
function moduleText(path: string, module: Module): string {
  const body =
    typeof module === 'string'
      ? `module.exports = ${module}\n`
      : Object.entries(module)
          .map(([name, value]) => `exports.${name} = ${value}\n`)
          .join('')
  const requires = Object.entries(SOURCES)
    .filter(([name]) => body.includes(`= ${name}`))
    .map(
      ([name, file]) =>
        `const ${name} = require('${posix.relative(posix.dirname(path), file).replace(/^\w/, './$&')}')\n`,
    )
  return `'use strict'\n${requires.join('')}${body}`
}

/** Programs use the constants as enums: their members are types too. */
function withEnums(declarations: string): string {
  return declarations
    .replaceAll(/const (\w+): (\{[^}]*\});\s*export type \1 = number;/g, 'enum $1 $2')
    .replaceAll(/readonly (\w+): (\d+);/g, '$1 = $2,')
}

/** A declaration file that TypeScript 4.5 can read, with `any` for the types of the client. */
function withoutClient(declarations: string): string {
  const text = declarations
    .replaceAll(/^import .*?(\w+) \} from '(?:\.\.\/)+client\/.*$/gm, 'type $1 = any;')
    .replaceAll('export type *', 'export *')
    .replaceAll(/\.cjs(?=['"])/g, '')
  return `/// <reference types="node" />\n${text}export {};\n`
}

/** Adds the entry points to a directory whose `dist` is complete. `names` are the exports of the package. */
export function writeKafkajsLayout(directory: string, names: readonly string[]): void {
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), text)
  }
  for (const [path, module] of Object.entries(modules(names))) write(path, moduleText(path, module))
  const constants = 'dist/kafkajs/constants.d.cts'
  write(constants, withEnums(readFileSync(join(directory, constants), 'utf8')))
  const declarations = join(directory, dirname(SOURCES.api))
  for (const path of readdirSync(declarations, { recursive: true, encoding: 'utf8' }))
    if (path.endsWith('.d.cts'))
      write(
        join(STANDALONE_TYPES, path.replace(/cts$/, 'ts')),
        withoutClient(readFileSync(join(declarations, path), 'utf8')),
      )
  write(KAFKAJS_MANIFEST.types, `/// <reference types="node" />\n${DISPOSAL_TYPES}export * from '../${SOURCES.api}'\n`)
  // The classes and formats that belong to the result of `native()`.
  write('client.js', "module.exports = require('./dist/client/index.cjs')\n")
  write('client.d.ts', "export * from './dist/client/index.cjs'\n")
}
