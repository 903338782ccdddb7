/**
 * Merges the Prometheus metrics of several nodes, adding a `node` label to tell their samples apart. The samples of
 * each metric stay together, as the text format requires.
 */
export function mergeMetrics(nodes: readonly { readonly node: number; readonly text: string }[]): string {
  const families = new Map<string, string[]>()
  for (const { node, text } of nodes) {
    let lines: string[] = []
    let isKnown = false
    for (const line of text.split('\n')) {
      const name = /^# HELP (\S+)/.exec(line)?.[1]
      if (name !== undefined) {
        isKnown = families.has(name)
        lines = families.get(name) ?? []
        families.set(name, lines)
      }
      if (line.startsWith('#')) {
        if (!isKnown) lines.push(line)
      } else if (line !== '') lines.push(withNode(line, node))
    }
  }
  return [...families.values()].flatMap((lines) => lines.map((line) => `${line}\n`)).join('')
}

function withNode(sample: string, node: number): string {
  const nameEnd = /[{ ]/.exec(sample)?.index ?? sample.length
  const [name, rest] = [sample.slice(0, nameEnd), sample.slice(nameEnd)]
  // Keep an existing `node` label. Some controller metrics use it to refer to another node.
  if (/^\{(?:[^"]*"(?:[^"\\]|\\.)*",)*node="/.test(rest)) return sample
  return rest.startsWith('{') ? `${name}{node="${node}",${rest.slice(1)}` : `${name}{node="${node}"}${rest}`
}
