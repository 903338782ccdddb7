import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const SDK = join(import.meta.dirname, '../../..')

/** The files that have no errors, or reject an argument before anything has run and leave nothing to recover. */
const ARGUMENTS = /^(api|driver|typescript)\/|(arguments|duration|connection|options|registry-access|metrics)\.ts$/
/** A sentence that begins with one of these words reports something. Any other sentence counts as advice. */
const REPORT = /^(An?|The|They|This|It|Its|Cannot|Partition|Topics|Reading|Basic|Bearer)\b/

export function readFiles(directory: string, pattern: RegExp): (readonly [path: string, text: string])[] {
  const paths = readdirSync(join(SDK, directory), { recursive: true, encoding: 'utf8' })
  const wanted = paths.map((path) => path.replaceAll('\\', '/')).filter((path) => pattern.test(path))
  return wanted.map((path) => [path, readFileSync(join(SDK, directory, path), 'utf8')])
}

/** Returns each sentence of advice in the strings of streams and the serializers, with `X` for what is inserted. */
export function listAdvice(): string[] {
  const files = ['streams/src', 'registry/src'].flatMap((directory) => readFiles(directory, /\.ts$/))
  const lines = files.flatMap(([path, text]) => (ARGUMENTS.test(path) ? [] : text.split('\n')))
  const sentences = lines
    .filter((line) => !/^\s*(\/?\*|\/\/)/.test(line))
    .flatMap((line) => line.replaceAll(/\$\{(?:[^{}]|\{[^{}]*\})*\}/g, 'X').match(/(['"`])(?:\\.|(?!\1).)*\1/g) ?? [])
    .flatMap((literal) => literal.slice(1, -1).split(/(?<=\.) (?=[A-Z])/))
    .filter((sentence) => /^[A-Z][a-z]+ .*(\.|X|promote)$/.test(sentence))
  return [...new Set(sentences.filter((sentence) => !REPORT.test(sentence)))]
}

/** Matches the messages that contain a piece of advice. */
export function matching(advice: string): RegExp {
  return new RegExp(advice.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`).replaceAll(/\bX\b/g, '.+'))
}
