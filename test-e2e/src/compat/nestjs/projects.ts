// Creates a project for each NestJS version. The projects stay in .cache/, so later runs reinstall only kafkajs.
import { execFileSync } from 'node:child_process'
import { cpSync, globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { npmInstall } from '../../harness/npm-install.ts'

export const NESTJS_VERSIONS: Readonly<Record<string, string>> = { 11: '11.2.12', 12: '12.6.3' }

const DEPENDENCIES = {
  '@opentelemetry/api': '^1.10.0',
  '@opentelemetry/context-async-hooks': '^3.1.2',
  '@opentelemetry/core': '^3.2.0',
  '@opentelemetry/instrumentation': '^0.300.0',
  '@opentelemetry/instrumentation-kafkajs': '^0.33.0',
  '@opentelemetry/sdk-trace': '^3.1.2',
  'reflect-metadata': '^0.2.2',
  rxjs: '^7.8.0',
}
const ROOT = join(import.meta.dirname, '../../../..')
const CACHE = join(ROOT, '.cache', 'nestjs')

function pack(): string {
  const directory = join(CACHE, 'tarballs')
  process.stderr.write('Packing this checkout\n')
  rmSync(directory, { recursive: true, force: true })
  execFileSync(process.execPath, [join(ROOT, 'scripts', 'pack.ts'), directory])
  return directory
}

/** Returns the `npm install` argument that installs @millrace/kafkajs under the name kafkajs. */
export function facadeSpecifier(tarballs: string = pack()): string {
  const [file] = globSync('millrace-kafkajs-*.tgz', { cwd: tarballs })
  if (file !== undefined) return `kafkajs@file:${resolve(tarballs, file)}`
  throw new Error(`${tarballs} has no tarball of @millrace/kafkajs. Run npm run pack:packages -- ${tarballs}`)
}

/** Installs the project for a NestJS version, and returns its directory. */
export async function installProject(version: string, kafkajs: string): Promise<string> {
  const directory = join(CACHE, version)
  mkdirSync(directory, { recursive: true })
  cpSync(join(import.meta.dirname, 'application'), directory, { recursive: true })
  const nest = ['common', 'core', 'microservices'].map((name) => [`@nestjs/${name}`, NESTJS_VERSIONS[version]] as const)
  const manifest = { private: true, dependencies: { ...DEPENDENCIES, ...Object.fromEntries(nest) } }
  writeFileSync(join(directory, 'package.json'), JSON.stringify(manifest))
  // Remove the previously installed build. npm would not replace it, because the new build has the same version number.
  rmSync(join(directory, 'node_modules', 'kafkajs'), { recursive: true, force: true })
  process.stderr.write(`Installing NestJS ${version} in ${directory}\n`)
  const flags = ['--no-package-lock', '--prefer-offline', '--ignore-scripts']
  await npmInstall(['--prefix', directory, ...flags, kafkajs], { cwd: directory })
  return directory
}
