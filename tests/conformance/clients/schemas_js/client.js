// The two JavaScript clients of the registry. The first argument chooses one, and
// lib/cases/schema_drivers.py describes the other arguments and the requests.
const fs = require('fs')
const https = require('https')
const readline = require('readline')

const [library, url, , username, password, authority] = process.argv.slice(2)
const agent = authority && new https.Agent({ ca: fs.readFileSync(authority) })
const HEADER = '__value_schema_id'

function confluent(request) {
  const sr = require('@confluentinc/schemaregistry')
  const { createMutableRegistry, fromJson, toJson } = require('@bufbuild/protobuf')
  const client = new sr.SchemaRegistryClient({
    baseURLs: [url],
    createAxiosDefaults: { httpsAgent: agent },
    basicAuthCredentials: username && { credentialsSource: 'USER_INFO', userInfo: `${username}:${password}` },
  })
  const { type, topic, subject = `${topic}-value`, normalize, permanent } = request
  const serde = (role, config) => new sr[{ AVRO: 'Avro', JSON: 'Json', PROTOBUF: 'Protobuf' }[type] + role](client, sr.SerdeType.VALUE, config)
  // The library has no methods for modes, or for the uses of an id.
  const rest = async (...call) => (await client.restService.handleRequest(...call)).data

  async function schema() {
    const references = []
    for (const { name, schema: text } of request.imports) {
      const { version } = await client.registerFullResponse(name, { schemaType: type, schema: text }, false)
      references.push({ name, subject: name, version })
    }
    return { schemaType: type, schema: request.schema, references }
  }

  return {
    async encode() {
      const id = request.mode === 'latest' ? (await client.getLatestSchemaMetadata(subject)).id
        : await client[request.mode === 'lookup' ? 'getId' : 'register'](subject, await schema(), normalize)
      client.clearCaches()
      const config = request.mode === 'latest' ? { useLatestVersion: true } : { useSchemaId: id }
      if (request.in_header) config.schemaIdSerializer = sr.HeaderSchemaIdSerializer
      let { value } = request
      if (type === 'PROTOBUF') {
        // The registry's descriptor stands in for generated code.
        const stored = await client.getBySubjectAndId(subject, id, 'serialized')
        config.registry = createMutableRegistry(await serde('Deserializer', {}).toFileDesc(client, stored))
        value = fromJson(config.registry.getMessage(request.message), value)
      }
      const headers = {}
      const data = await serde('Serializer', config).serialize(topic, value, headers)
      return { data: data.toString('hex'), header: headers[HEADER]?.toString('hex') }
    },
    async decode() {
      const reader = serde('Deserializer', {})
      const headers = request.header ? { [HEADER]: Buffer.from(request.header, 'hex') } : {}
      const value = await reader.deserialize(topic, Buffer.from(request.data, 'hex'), headers)
      return type === 'PROTOBUF' ? toJson(reader.fileRegistry.getMessage(value.$typeName), value, { useProtoFieldName: true }) : value
    },
    compatible: async () => client.testSubjectCompatibility(subject, await schema()),
    async level() {
      await client.updateCompatibility(subject, request.level)
      return client.getCompatibility(subject)
    },
    async mode() {
      await rest(`/mode/${subject}`, 'PUT', { mode: request.mode })
      return (await rest(`/mode/${subject}`, 'GET')).mode
    },
    subjects: () => client.getAllSubjects(),
    versions: () => client.getAllVersions(subject),
    uses: async () => (await rest(`/schemas/ids/${request.id}/versions`, 'GET')).map(use => [use.subject, use.version]),
    delete_version: () => client.deleteSubjectVersion(subject, request.version, permanent),
    delete_subject: () => client.deleteSubject(subject, permanent),
  }
}

function kafkajs(request) {
  const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')
  const client = new SchemaRegistry({ host: url, agent, auth: username && { username, password } })
  const { type } = request
  const subject = `${request.topic}-value`

  async function register() {
    // By default the library sets the level of a subject that has none, which a producer may not do.
    const updateConfig = !username
    const references = []
    for (const { name, schema } of request.imports) {
      const { version } = await client.register({ type, schema }, { subject: name, updateConfig })
      references.push({ name, subject: name, version })
    }
    return (await client.register({ type, schema: request.schema, references }, { subject, updateConfig })).id
  }

  return {
    async encode() {
      const id = await {
        register,
        lookup: () => client.getRegistryIdBySchema(subject, { type, schema: request.schema }),
        latest: () => client.getLatestSchemaId(subject),
      }[request.mode]()
      return { data: (await client.encode(id, request.value)).toString('hex') }
    },
    decode: () => client.decode(Buffer.from(request.data, 'hex')),
  }
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const request = JSON.parse(line)
    // A new client has no cache, so the registry is really asked.
    const answer = await { confluent, kafkajs }[library](request)[request.do]().then(
      result => ({ result }),
      error => ({ error: String(error), status: error.status, code: error.errorCode }))
    console.log(JSON.stringify(answer))
  }
}

main()
