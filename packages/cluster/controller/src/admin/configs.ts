import type { ConfigOperation, ConfigTarget, Outcome } from '@millrace/metadata'
import type {
  AlterConfigsRequest,
  AlterConfigsResponse,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
} from '@millrace/protocol'
import type { AdminHandler } from './handler.ts'

const OPERATIONS = ['set', 'delete', 'append', 'subtract'] as const

export const incrementalAlterConfigs: AdminHandler<IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse> = (
  deps,
  request,
  reply,
) => {
  const resources = request.resources.map(({ resourceType, resourceName, configs }) => ({
    kind: resourceType,
    name: resourceName,
    operations: configs.map(({ name, configOperation, value }): ConfigOperation => {
      const operation = OPERATIONS[configOperation]
      // Map an unknown operation to a `set` without a value, so that it is rejected as invalid.
      return operation === undefined ? { name, operation: 'set', value: null } : { name, operation, value }
    }),
  }))
  const { validateOnly } = request
  deps.proposals.submit({ kind: 'incrementalAlterConfigs', resources, validateOnly }, (results, index) => {
    reply(results === null ? null : { throttleTimeMs: 0, responses: results.map(toResponse) }, index)
  })
}

export const alterConfigs: AdminHandler<AlterConfigsRequest, AlterConfigsResponse> = (deps, request, reply) => {
  const resources = request.resources.map(({ resourceType, resourceName, configs }) => ({
    kind: resourceType,
    name: resourceName,
    configs,
  }))
  const { validateOnly } = request
  deps.proposals.submit({ kind: 'alterConfigs', resources, validateOnly }, (results, index) => {
    reply(results === null ? null : { throttleTimeMs: 0, responses: results.map(toResponse) }, index)
  })
}

function toResponse({ kind, name, error, message }: Outcome & ConfigTarget): AlterConfigsResponse['responses'][number] {
  return { errorCode: error, errorMessage: message, resourceType: kind, resourceName: name }
}
