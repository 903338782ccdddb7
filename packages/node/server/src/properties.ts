export { parseProperties, type Property } from '@millrace/base'

/** A problem in a configuration with its line; 0 if a setting is missing. */
export interface ConfigProblem {
  readonly line: number
  readonly key: string
  readonly message: string
  /** The origin of the setting, if it is set. */
  readonly origin?: string | undefined
}
