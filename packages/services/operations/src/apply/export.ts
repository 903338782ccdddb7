import { Document, isCollection, isSeq } from 'yaml'
import { explainReadFailure, selectResources } from './diff.ts'
import { MAX_BYTES } from './file/load.ts'
import type { Exporting } from './resource.ts'
import { withTarget } from './target.ts'
import type { ClusterExport, ExportOptions } from './types.ts'

export function exportState(options: ExportOptions): Promise<ClusterExport> {
  const { prefixes = [] } = options
  const warnings: string[] = []
  const variables = new Set<string>()
  const exporting: Exporting = {
    prefixes: prefixes.length === 0 ? [''] : prefixes.map((prefix) => prefix.replace(/\*$/, '')),
    warn: (text) => void warnings.push(text),
    secret(...words) {
      const name = words
        .join('_')
        .toUpperCase()
        .replaceAll(/\W|^(?=\d)/g, '_')
      let env = name
      // The users `a.b` and `a-b` map to the same variable name, so add a suffix to keep their passwords apart.
      for (let suffix = 2; variables.has(env); suffix++) env = `${name}_${suffix}`
      variables.add(env)
      return { env }
    },
  }
  return withTarget(options, async (target) => {
    const document: Record<string, unknown> =
      prefixes.length === 0 ? {} : { owns: prefixes.map((prefix) => prefix || '*') }
    for (const resource of selectResources(target)) {
      const section = await resource.export(target, exporting).catch((error: unknown) => {
        warnings.push(`The ${resource.kind} are omitted, because ${explainReadFailure(resource.kind, error)}.`)
        return {}
      })
      if (Object.keys(section).length > 0) document[resource.kind] = section
    }
    if (variables.size > 0)
      warnings.push('Secrets are not exported. The file refers to an environment variable for each.')
    const yaml = toYaml(document)
    const oversized = Object.entries({ YAML: yaml, JSON: JSON.stringify(document, null, 2) })
      .filter(([, text]) => Buffer.byteLength(text) >= MAX_BYTES)
      .map(([format]) => format)
    if (oversized.length > 0)
      warnings.push(
        `As ${oversized.join(' or ')}, the file exceeds the 4 MiB that plan and apply accept. Split it into a directory, or export each --prefix separately.`,
      )
    return { document, yaml, warnings }
  })
}

/** Writes YAML with one line per ACL. Quotes strings that any YAML version would read as another type. */
function toYaml(content: object): string {
  const document = new Document(content, { compat: 'yaml-1.1', aliasDuplicateObjects: false })
  const acls = document.get('acls')
  for (const acl of isSeq(acls) ? acls.items : []) if (isCollection(acl)) acl.flow = true
  return document.toString({ lineWidth: 0, flowCollectionPadding: false })
}
