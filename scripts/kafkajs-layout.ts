// Gives the `@millrace/kafkajs` bundle the same file layout as kafkajs, because tracing libraries and deep imports rely
// on that layout. The package has no `exports` map, so that deep imports resolve both with and without a file
// extension.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'

/**
 * Fallback declarations of the disposal types, which old versions of `@types/node` lack. TypeScript's
 * `esnext.disposable` library cannot be used instead, because it conflicts with those versions.
 */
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
  // Provide fallback types, because the client's declarations need TypeScript 5.7 and many kafkajs applications use an
  // older version.
  typesVersions: { '<5.7': { 'types*': [`${STANDALONE_TYPES}/index.d.ts`] } },
}

/**
 * A module's exports as source code: either one expression for `module.exports`, or a map from export names to
 * expressions.
 */
type Module = string | Readonly<Record<string, string>>

/** The variables that `Module` expressions may use, and the file that each is loaded from. */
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
    // Some applications patch this class to stop a busy timer in kafkajs. This package has no such timer, but an empty
    // stub keeps the patch from failing.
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

/**
 * Generates a CommonJS module that defines its exports by plain assignment. That form lets `import()` detect the
 * exported names, and lets mocks replace the exports.
 */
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

/** Declares the constants as enums, because kafkajs programs also use their members as types. */
function withEnums(declarations: string): string {
  return declarations
    .replaceAll(/const (\w+): (\{[^}]*\});\s*export type \1 = number;/g, 'enum $1 $2')
    .replaceAll(/readonly (\w+): (\d+);/g, '$1 = $2,')
}

/** A declaration file that TypeScript 4.5 can read, with `any` for the types of the client. */
function withoutClient(declarations: string): string {
  const text = declarations
    .replaceAll(/^import .*?\{ (.*) \} from '(?:\.\.\/)+client\/.*$/gm, (_, names: string) =>
      names
        .split(', ')
        .map((name) => name.replace(/^.*?(\w+)$/, 'type $1 = any;'))
        .join('\n'),
    )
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
  // Export the client's classes and formats, for use with the result of `native()`.
  write('client.js', "module.exports = require('./dist/client/index.cjs')\n")
  write('client.d.ts', "export * from './dist/client/index.cjs'\n")
}
