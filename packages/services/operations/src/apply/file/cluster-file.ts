import type { Acl, Application, QuotaEntity, ScramMechanism } from '@millrace/client'
import type { CompatibilityLevel, SchemaType } from '@millrace/registry'
import type { FileLocation } from '../types.ts'

/** Options of `loadClusterFile`. */
export interface LoadOptions {
  /** The environment variables that secrets refer to. Default: `process.env`. */
  readonly env?: Readonly<Record<string, string | undefined>>
}

export interface Located {
  readonly at: FileLocation
}

/**
 * A reference to a secret. The value is available only through `read()`, so that logging a parsed cluster file does not
 * print the secret.
 */
export interface Secret extends Located {
  /** Where the secret comes from, such as `the variable DB_PASSWORD`. */
  readonly source: string
  /** Returns the secret's value, or null if it is missing or empty. */
  read(): string | null
}

/** Settings by name. A null value removes the setting. */
export type Settings<T = string> = ReadonlyMap<string, Located & { readonly value: T | null }>

export interface TopicSpec extends Located {
  /** The number of partitions, if the file declares it. */
  readonly partitions?: number
  /** The number of replicas of each partition, if the file declares it. */
  readonly replicationFactor?: number
  /** The topic settings that the file declares. */
  readonly configs?: Settings
}

export interface UserSpec extends Located {
  readonly password: Secret
  /** The SCRAM mechanisms for which the user gets a credential. */
  readonly mechanisms?: readonly ScramMechanism[]
}

export interface AclSpec extends Located {
  readonly acl: Acl
}

export interface QuotaSpec extends Located {
  readonly entity: QuotaEntity
  readonly limits: Settings
}

export interface ReferenceSpec extends Located {
  readonly name: string
  /** The subject under which the referenced schema is registered. */
  readonly subject?: string
  /** The version of that subject in the registry. */
  readonly version?: number
  /**
   * Selects the referenced schema by its position in the file's list of schemas for that subject. This is an
   * alternative to `version`.
   */
  readonly entry?: number
}

export interface VersionSpec extends Located {
  readonly type: SchemaType
  readonly schema: string
  readonly references: readonly ReferenceSpec[]
  readonly unchecked: boolean
}

export interface SubjectSpec extends Located {
  /** The compatibility level of the subject, if the file declares it. */
  readonly compatibility?: CompatibilityLevel | undefined
  /** The subject's schema versions, oldest first. */
  readonly versions: readonly VersionSpec[]
}

export interface ConnectorSpec extends Located {
  readonly config: Settings<string | Secret>
}

/** The resources of one kind, by name. */
export interface Section<Spec, Deletion = Located> {
  readonly declared: ReadonlyMap<string, Spec>
  readonly deleted: ReadonlyMap<string, Deletion>
}

/** The validated content of a cluster file, or of a directory of them. */
export interface ClusterFile {
  /** The name prefixes of the resources that the file owns. The empty prefix matches everything. */
  readonly owns: readonly string[]
  readonly applications: readonly Application[]
  readonly topics: Section<TopicSpec>
  readonly groups: Section<Located & { readonly configs: Settings }>
  readonly users: Section<UserSpec>
  readonly quotas: Section<QuotaSpec>
  /** The file's ACLs, including those derived from its applications. */
  readonly acls: Section<AclSpec, AclSpec>
  readonly schemas: Section<SubjectSpec>
  readonly connectors: Section<ConnectorSpec>
}
