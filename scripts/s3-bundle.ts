// The installed AWS SDK would take a fifth of an installation, and few nodes use it. So a package with a node has the S3 layer and the
// parts of the SDK that it needs in one file. Packages that use the SDK directly keep it as a dependency.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Plugin, rolldown } from 'rolldown'
import { readManifest } from './workspace.ts'

/** The file, relative to the code in a directory of `dist`. It is CommonJS, which both kinds of modules can load. */
export const S3_BUNDLE = '../s3.cjs'

/** Points a node's `import()` of the S3 layer to the file. */
export function bundledS3(): Plugin {
  return {
    name: 'bundled-s3',
    resolveId: (specifier, _, { kind }) =>
      specifier === '@millrace/s3' && kind === 'dynamic-import' ? { id: S3_BUNDLE, external: 'absolute' } : null,
  }
}

/** Writes the file, and the versions and licenses of the packages in it. */
export async function writeS3Bundle(input: string, dist: string): Promise<void> {
  const bundle = await rolldown({
    input,
    platform: 'node',
    transform: { target: 'node22' },
    // Only from the SDK's ES modules can the unused commands be left out.
    resolve: { mainFields: ['module', 'main'], conditionNames: ['module', 'node', 'import', 'default'] },
    checks: { bundlerTimings: false, ineffectiveDynamicImport: false },
  })
  const { output } = await bundle.write({
    file: join(dist, 'chunks', S3_BUNDLE),
    format: 'cjs',
    strict: true,
    comments: { jsdoc: false },
    codeSplitting: false,
    dynamicImportInCjs: false,
  })
  await bundle.close()
  const directories = output[0].moduleIds.flatMap(
    (id) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(id)?.[0] ?? [],
  )
  const licenses = Map.groupBy(new Set(directories.toSorted()), readLicense)
  const sections = Array.from(licenses, ([text, same]) => `${same.map(readTitle).join('\n')}\n\n${text}`)
  writeFileSync(join(dist, 's3.LICENSE.txt'), sections.join('\n\n'))
}

function readTitle(directory: string): string {
  const { name, version, license } = readManifest(directory)
  return `${name} ${version} (${license})`
}

function readLicense(directory: string): string {
  const names = readdirSync(directory).filter((name) => /^(?:LICENSE|NOTICE)/i.test(name))
  return names.map((name) => readFileSync(join(directory, name), 'utf8')).join('\n')
}
