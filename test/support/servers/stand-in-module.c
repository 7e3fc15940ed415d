// Stands in for RedisJSON (-DJSON) or RediSearch of Redis 8, which no distribution packages. It has their names, ACL
// categories, command flags and replication, and does almost nothing else.
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

typedef int (*Command)(void *ctx, void **argv, int argc);
/** The start of RedisModuleTypeMethods in redismodule.h. */
typedef struct {
  uint64_t version;
  void *rdb_load, *rdb_save, *aof_rewrite, *mem_usage, *digest, *free, *aux_load, *aux_save;
  int aux_save_triggers;
} TypeMethods;

static int (*getApi)(const char *, void *);
static void *find(const char *name) {
  void *function = NULL;
  getApi(name, &function);
  return function;
}
#define API(result, name, ...) ((result(*)(__VA_ARGS__))find("RedisModule_" #name))
#define REPLY_OK(ctx) API(int, ReplyWithSimpleString, void *, const char *)(ctx, "OK")

static void addCommand(void *ctx, const char *name, Command run, const char *flags, int key, const char *categories) {
  API(int, CreateCommand, void *, const char *, Command, const char *, int, int, int)(ctx, name, run, flags, key, key, key);
  API(int, SetCommandACLCategories, void *, const char *)(API(void *, GetCommand, void *, const char *)(ctx, name), categories);
}

static void *createType(void *ctx, const char *name, TypeMethods methods) {
  return API(void *, CreateDataType, void *, const char *, int, TypeMethods *)(ctx, name, 0, &methods);
}

#ifdef JSON
#define NAME "ReJSON"
#define CATEGORY "json"

static void *documentType;
static void *loadDocument(void *io, int version) { return API(void *, LoadString, void *)(io); }
static void saveDocument(void *io, void *text) { API(void, SaveString, void *, void *)(io, text); }
static void freeDocument(void *text) { API(void, FreeString, void *, void *)(NULL, text); }
static void *openKey(void *ctx, void *name, int mode) {
  API(void, AutoMemory, void *)(ctx);
  return API(void *, OpenKey, void *, void *, int)(ctx, name, mode);
}

static int setDocument(void *ctx, void **argv, int argc) {
  void *text = API(void *, CreateStringFromString, void *, void *)(NULL, argv[argc - 1]);
  API(int, ModuleTypeSetValue, void *, void *, void *)(openKey(ctx, argv[1], 3), documentType, text);
  API(int, ReplicateVerbatim, void *)(ctx);
  return REPLY_OK(ctx);
}

static int getDocument(void *ctx, void **argv, int argc) {
  void *text = API(void *, ModuleTypeGetValue, void *)(openKey(ctx, argv[1], 1));
  return text ? API(int, ReplyWithString, void *, void *)(ctx, text) : API(int, ReplyWithNull, void *)(ctx);
}

static void addCommands(void *ctx) {
  documentType = createType(ctx, "ReJSON-RL", (TypeMethods){2, loadDocument, saveDocument, .free = freeDocument});
  addCommand(ctx, "json.set", setDocument, "write deny-oom", 1, "write json");
  addCommand(ctx, "json.get", getDocument, "readonly", 1, "read json");
}

#else
#define NAME "search"
#define CATEGORY "search"

/** The name of the only index. */
static char indexName[64];
static void setIndex(void *name) {
  snprintf(indexName, sizeof indexName, "%s", API(const char *, StringPtrLen, void *, size_t *)(name, NULL));
}
static int loadIndex(void *io, int version, int when) {
  setIndex(API(void *, LoadString, void *)(io));
  return 0;
}
static void saveIndex(void *io, int when) {
  API(void, SaveStringBuffer, void *, const char *, size_t)(io, indexName, strlen(indexName));
}

static int createIndex(void *ctx, void **argv, int argc) {
  setIndex(argv[1]);
  API(int, Replicate, void *, const char *, const char *, ...)(ctx, "_FT._CREATEIFNX", "v", argv + 1, (size_t)argc - 1);
  return REPLY_OK(ctx);
}

static int listIndexes(void *ctx, void **argv, int argc) {
  API(int, ReplyWithArray, void *, long)(ctx, indexName[0] != 0);
  return indexName[0] ? API(int, ReplyWithSimpleString, void *, const char *)(ctx, indexName) : 0;
}

static int doNothing(void *ctx, void **argv, int argc) { return REPLY_OK(ctx); }

static void addCommands(void *ctx) {
  createType(ctx, "ft_index0", (TypeMethods){2, .aux_load = loadIndex, .aux_save = saveIndex, .aux_save_triggers = 1});
  addCommand(ctx, "FT.CREATE", createIndex, "write deny-oom", 0, "search");
  addCommand(ctx, "FT._CREATEIFNX", createIndex, "write deny-oom", 0, "search");
  addCommand(ctx, "_FT._CREATEIFNX", createIndex, "write deny-oom internal", 0, "");
  // As in a version that is older than its internal twin.
  addCommand(ctx, "FT.DICTADD", doNothing, "write deny-oom", 0, "search");
  addCommand(ctx, "FT._LIST", listIndexes, "readonly", 0, "slow admin search");
  addCommand(ctx, "FT.SEARCH", doNothing, "readonly", 0, "read search");
  addCommand(ctx, "FT.CONFIG", doNothing, "readonly", 0, "admin search");
  addCommand(ctx, "FT.DROPINDEX", doNothing, "write", 0, "write slow dangerous search");
  addCommand(ctx, "search.CLUSTERSET", doNothing, "readonly", 0, "search");
}
#endif

int RedisModule_OnLoad(void *ctx, void **argv, int argc) {
  getApi = ((void **)ctx)[0];
  API(void, SetModuleAttribs, void *, const char *, int, int)(ctx, NAME, 80000, 1);
  API(int, AddACLCategory, void *, const char *)(ctx, CATEGORY);
  addCommands(ctx);
  return 0;
}
